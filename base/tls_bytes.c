#include "base/tls_bytes.h"

#include "base/memory.h"

#include <openssl/ssl.h>
#include <pthread.h>
#include <stdlib.h>

static int on_read(BIO *bio, char *room, size_t size, size_t *ret_length)
{
    struct tls_bytes *bytes = BIO_get_data(bio);
    size_t length = bytes->input.length < size ? bytes->input.length : size;
    BIO_clear_retry_flags(bio);
    *ret_length = length;
    if (length == 0) {
        BIO_set_retry_read(bio);
        return 0;
    }
    memcpy(room, bytes->input.data, length);
    bytes->input = slice_of(bytes->input.data + length, bytes->input.length - length);
    return 1;
}

static int on_write(BIO *bio, const char *data, size_t length, size_t *ret_length)
{
    struct tls_bytes *bytes = BIO_get_data(bio);
    size_t whole = bytes->output_length + length;
    BIO_clear_retry_flags(bio);
    if (whole > bytes->output_capacity) {
        bytes->output_capacity = 2 * whole;
        bytes->output = memory_resize(bytes->output, bytes->output_capacity);
    }
    memcpy(bytes->output + bytes->output_length, data, length);
    bytes->output_length = whole;
    *ret_length = length;
    return 1;
}

static long on_control(BIO *bio, int command, long number, void *pointer)
{
    (void)bio;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH;
}

static BIO_METHOD *method;

static void make_method(void)
{
    method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "memory");
    if (method == NULL || BIO_meth_set_read_ex(method, on_read) != 1 ||
        BIO_meth_set_write_ex(method, on_write) != 1 || BIO_meth_set_ctrl(method, on_control) != 1)
        abort();
}

void tls_bytes_attach(struct tls_bytes *bytes, struct ssl_st *ssl)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, make_method);
    BIO *bio = BIO_new(method);
    if (bio == NULL)
        abort();
    BIO_set_data(bio, bytes);
    BIO_set_init(bio, 1);
    SSL_set_bio(ssl, bio, bio);
}

void tls_bytes_close(struct tls_bytes *bytes)
{
    free(bytes->output);
    *bytes = (struct tls_bytes){0};
}
