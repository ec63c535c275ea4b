#include "http/gzip.h"

#include <stdlib.h>
#include <zlib.h>

enum {
    /* This is the fastest level. Level 6 makes a JSON list a fifth smaller, and takes three times
     * as long. */
    LEVEL = 1,
    WINDOW_BITS = 15,
    WITH_GZIP_HEADER = 16,
    MEMORY_LEVEL = 8,
};

struct gzip {
    z_stream stream;
};

struct gzip *gzip_new(void)
{
    struct gzip *gzip = calloc(1, sizeof *gzip);
    if (gzip != NULL &&
        deflateInit2(&gzip->stream, LEVEL, Z_DEFLATED, WINDOW_BITS + WITH_GZIP_HEADER, MEMORY_LEVEL,
                     Z_DEFAULT_STRATEGY) != Z_OK) {
        free(gzip);
        return NULL;
    }
    return gzip;
}

void gzip_free(struct gzip *gzip)
{
    if (gzip != NULL)
        deflateEnd(&gzip->stream);
    free(gzip);
}

bool gzip_compress(struct gzip *gzip, struct slice plain, struct encoder *out)
{
    z_stream *stream = &gzip->stream;
    size_t start = out->length;
    if (plain.length > UINT32_MAX / 2 || deflateReset(stream) != Z_OK)
        return false;
    size_t most = deflateBound(stream, plain.length);
    stream->next_in = (Bytef *)plain.data;
    stream->avail_in = (uInt)plain.length;
    stream->next_out = encoder_extend(out, most);
    stream->avail_out = (uInt)most;
    bool done = deflate(stream, Z_FINISH) == Z_STREAM_END;
    out->length = start + (done ? stream->total_out : 0);
    return done;
}
