# What runs is one binary, the libraries that it is linked with, and certificates: no
# shell, no package manager.
# Building with --platform linux/arm64 on an emulated processor takes 15 to 40 minutes.
ARG BASE=debian:trixie-slim
ARG MICROMAMBA=docker.io/mambaorg/micromamba:2

# Debian's GCC and CMake are too old.
FROM $MICROMAMBA AS toolchain
USER root
COPY scripts/toolchain /
RUN /toolchain /installed

FROM $BASE AS build
COPY --from=toolchain /installed /
WORKDIR /postoffice
COPY scripts/setup scripts/sources scripts/mirror scripts/
RUN apt-get -qq update && apt-get -qq upgrade && scripts/setup build
COPY . .
RUN cmake -B build -DPOSTOFFICE_LTO=ON && cmake --build build -j "$(nproc)" \
    && mkdir -p /symbols \
    && objcopy --only-keep-debug --compress-debug-sections build/postoffice /symbols/image.debug \
    && cmake --install build --strip --prefix /image/usr/local \
    && scripts/bundle image /image \
    && echo 'postoffice:x:999:999::/data:/' >/image/etc/passwd \
    && echo 'postoffice:x:999:' >/image/etc/group \
    && install -d -o 999 -g 999 /image/data && install -d -m 1777 /image/tmp \
    && chroot /image /usr/local/bin/postoffice version

# For scripts/backtrace: docker build --target symbols --output ../symbols .
FROM scratch AS symbols
COPY --from=build /symbols /

FROM scratch
COPY --from=build /image /
# A number, so that Kubernetes can see that it is not root.
USER 999:999
VOLUME /data
EXPOSE 4000
STOPSIGNAL SIGTERM
# A container's loopback is of no use to others, so that it needs tokens, or
# POSTOFFICE_INSECURE_NO_AUTH=true from whoever starts it.
ENV PATH=/usr/local/bin \
    POSTOFFICE_DATA_DIR=/data \
    POSTOFFICE_LISTEN=[::]:4000 \
    POSTOFFICE_LOG_FORMAT=json
LABEL org.opencontainers.image.title="Postoffice" \
    org.opencontainers.image.description="Stores messages safely and delivers them to their targets" \
    org.opencontainers.image.version="4.0.0" \
    org.opencontainers.image.licenses="Apache-2.0"
ENTRYPOINT ["postoffice"]
CMD ["serve"]
