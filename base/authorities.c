#include "base/authorities.h"

#include <openssl/asn1.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <time.h>

/* Walks to notAfter (RFC 5280, section 4.1). OpenSSL would also decode the key, in 0.3 ms. */
static uint64_t not_after_ms(const uint8_t *at, const uint8_t *end)
{
    /* Certificate, TBSCertificate, serialNumber, signature, issuer, Validity, notBefore. */
    static const bool enters[] = {true, true, false, false, false, true, false};
    enum { FAILED = 0x80 };
    for (size_t step = 0; step < sizeof enters / sizeof *enters;) {
        long length;
        int tag, class;
        if ((ASN1_get_object(&at, &length, &tag, &class, end - at) & FAILED) != 0)
            return 0;
        if (!enters[step])
            at += length;
        step += class == V_ASN1_UNIVERSAL; /* The optional version is not. */
    }
    struct tm parts;
    ASN1_TIME *date = d2i_ASN1_TIME(NULL, &at, end - at);
    time_t seconds = date != NULL && ASN1_TIME_to_tm(date, &parts) == 1 ? timegm(&parts) : 0;
    ASN1_TIME_free(date);
    return seconds > 0 ? (uint64_t)seconds * 1000u : 0;
}

uint64_t authorities_expire_ms(struct slice pem)
{
    uint64_t last_ms = 0;
    char *name, *header;
    uint8_t *der;
    long length;
    if (pem.length == 0)
        return 0;
    BIO *in = BIO_new_mem_buf(pem.data, (int)pem.length);
    while (PEM_read_bio(in, &name, &header, &der, &length) == 1) {
        uint64_t end_ms = not_after_ms(der, der + length);
        last_ms = end_ms > last_ms ? end_ms : last_ms;
        OPENSSL_free(name);
        OPENSSL_free(header);
        OPENSSL_free(der);
    }
    BIO_free(in);
    ERR_clear_error();
    return last_ms;
}
