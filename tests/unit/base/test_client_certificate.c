/* Tests what people paste as a client's certificate and key: in every form that files have, and
 * with words for what is wrong. */
#include "base/client_certificate.h"

#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

enum { NOW_SECONDS = 1800000000 }; /* In January 2027. */
static const uint64_t now_ms = NOW_SECONDS * 1000ull;

static struct arena arena;
static struct slice certificate;
static struct slice other_certificate;
static struct slice key;
static struct slice other_key;

static struct slice text_of(BIO *out)
{
    char *bytes = NULL;
    long length = BIO_get_mem_data(out, &bytes);
    struct slice text = arena_copy(&arena, slice_of(bytes, (size_t)length));
    BIO_free(out);
    return text;
}

static struct slice issue(EVP_PKEY *own, const char *name, long seconds_left)
{
    X509 *made = X509_new();
    X509_NAME *subject = X509_get_subject_name(made);
    BIO *out = BIO_new(BIO_s_mem());
    ASN1_TIME_set(X509_getm_notBefore(made), NOW_SECONDS - 1000000);
    ASN1_TIME_set(X509_getm_notAfter(made), NOW_SECONDS + seconds_left);
    X509_NAME_add_entry_by_txt(subject, "O", MBSTRING_UTF8, (const uint8_t *)"Käse, GmbH", -1, -1,
                               0);
    X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8, (const uint8_t *)name, -1, -1, 0);
    X509_set_pubkey(made, own);
    assert_int_not_equal(X509_sign(made, own, EVP_sha256()), 0);
    PEM_write_bio_X509(out, made);
    X509_free(made);
    return text_of(out);
}

static struct slice key_text(EVP_PKEY *own, const char *passphrase)
{
    BIO *out = BIO_new(BIO_s_mem());
    PEM_write_bio_PKCS8PrivateKey(out, own, passphrase != NULL ? EVP_aes_128_cbc() : NULL,
                                  passphrase, passphrase != NULL ? (int)strlen(passphrase) : 0,
                                  NULL, NULL);
    return text_of(out);
}

static EVP_PKEY *own;

static int set_up(void **state)
{
    (void)state;
    own = EVP_EC_gen("P-256");
    EVP_PKEY *other = EVP_EC_gen("P-256");
    certificate = issue(own, "shop", 60);
    other_certificate = issue(other, "other", 60);
    key = key_text(own, NULL);
    other_key = key_text(other, NULL);
    EVP_PKEY_free(other);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    EVP_PKEY_free(own);
    arena_close(&arena);
    return 0;
}

static struct slice join(const char *format, struct slice a, struct slice b)
{
    char text[8192];
    int length = snprintf(text, sizeof text, format, (const char *)a.data, (const char *)b.data);
    assert_in_range(length, 1, sizeof text - 1);
    return arena_copy(&arena, slice_text(text));
}

/* As Windows has it. */
static struct slice with_breaks(struct slice text)
{
    char *to = arena_take(&arena, text.length * 2 + 4);
    size_t length = 0;
    memcpy(to, "\xef\xbb\xbf", 3);
    length = 3;
    for (size_t i = 0; i < text.length; i++) {
        if (text.data[i] == '\n')
            to[length++] = '\r';
        to[length++] = (char)text.data[i];
    }
    return arena_copy(&arena, slice_of(to, length)); /* join() needs a NUL. */
}

static void expect_certificate(struct slice text, struct slice wanted)
{
    struct slice kept = {0};
    assert_null(client_certificate_read(text, now_ms, &arena, &kept));
    size_t before = client_certificate_description(kept).length;
    assert_true(slice_equal(slice_of(kept.data + before, kept.length - before), wanted));
    assert_true(client_key_fits(key, kept));
}

static void expect_key(struct slice text)
{
    struct slice pem = {0};
    assert_null(client_key_read(text, &arena, &pem));
    assert_true(slice_equal(pem, key));
}

static void test_files_as_they_come(void **state)
{
    (void)state;
    struct slice chain = join("%s%s", certificate, other_certificate);
    expect_certificate(certificate, certificate);
    expect_certificate(chain, chain);
    expect_certificate(with_breaks(certificate), certificate);
    /* Joined files, each with its mark. */
    expect_certificate(join("%s%s", with_breaks(certificate), with_breaks(other_certificate)),
                       chain);
    expect_certificate(join("Bag Attributes\n    name: x\n%s\n%s", certificate, other_certificate),
                       chain);
    expect_certificate(slice_of(certificate.data, certificate.length - 1), certificate);

    expect_key(key);
    expect_key(with_breaks(key));
    /* One file for both: each takes its own. */
    expect_certificate(join("%s%s", key, certificate), certificate);
    expect_key(join("%s%s", certificate, key));
}

static void test_older_formats_of_keys(void **state)
{
    (void)state;
    BIO *out = BIO_new(BIO_s_mem());
    PEM_write_bio_PrivateKey_traditional(out, own, NULL, NULL, 0, NULL, NULL);
    struct slice old = text_of(out);
    assert_non_null(strstr((const char *)old.data, "BEGIN EC PRIVATE KEY"));
    expect_key(old);
    /* `openssl ecparam -genkey` writes the curve first. */
    expect_key(join("-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n"
                    "-----END EC PARAMETERS-----\n%s%s",
                    old, slice_text("")));
}

static const char *certificate_fault(struct slice text)
{
    struct slice untouched = slice_text("untouched");
    const char *fault = client_certificate_read(text, now_ms, &arena, &untouched);
    assert_true(slice_is(untouched, "untouched"));
    return fault == NULL ? "" : fault;
}

static const char *key_fault(struct slice text)
{
    struct slice untouched = slice_text("untouched");
    const char *fault = client_key_read(text, &arena, &untouched);
    assert_true(slice_is(untouched, "untouched"));
    return fault == NULL ? "" : fault;
}

#define EXPECT_WORDS(fault, words) assert_non_null(strstr(fault, words))

static void test_wrong_certificates(void **state)
{
    (void)state;
    EXPECT_WORDS(certificate_fault(slice_text("x")), "holds no certificate");
    EXPECT_WORDS(certificate_fault(key), "a private key and no certificate");
    EXPECT_WORDS(certificate_fault(issue(own, "old", -1)), "expired on 2027-01-15 07:59:59 UTC");
    EXPECT_WORDS(certificate_fault(issue(own, "just", 0)), "expired on");
    /* Cut, and with a damaged second one. */
    struct slice half = slice_of(certificate.data, certificate.length / 2);
    EXPECT_WORDS(certificate_fault(half), "cannot be read");
    EXPECT_WORDS(certificate_fault(join("%s%s", certificate, arena_copy(&arena, half))),
                 "cannot be read");
    EVP_PKEY *weak = EVP_RSA_gen(512);
    EXPECT_WORDS(certificate_fault(issue(weak, "weak", 60)), "cannot be used: ee key too small");
    EVP_PKEY_free(weak);
}

static void test_wrong_keys(void **state)
{
    (void)state;
    EXPECT_WORDS(key_fault(slice_text("x")), "holds no private key");
    EXPECT_WORDS(key_fault(certificate), "a certificate and no private key");
    EXPECT_WORDS(key_fault(key_text(own, "secret")), "by a passphrase");
    EXPECT_WORDS(key_fault(slice_of(key.data, key.length / 2)), "cannot be read");
    EXPECT_WORDS(key_fault(slice_text("-----BEGIN OPENSSH PRIVATE KEY-----\n"
                                      "b3BlbnNzaC1rZXktdjE=\n"
                                      "-----END OPENSSH PRIVATE KEY-----\n")),
                 "OpenSSH");
    BIO *out = BIO_new(BIO_s_mem());
    PEM_write_bio_PrivateKey_traditional(out, own, EVP_aes_128_cbc(), (const uint8_t *)"secret", 6,
                                         NULL, NULL);
    EXPECT_WORDS(key_fault(text_of(out)), "by a passphrase");
}

static void test_key_and_certificate_belong_together(void **state)
{
    (void)state;
    assert_true(client_key_fits(key, certificate));
    assert_true(client_key_fits(key, join("%s%s", certificate, other_certificate)));
    assert_false(client_key_fits(key, join("%s%s", other_certificate, certificate)));
    assert_false(client_key_fits(other_key, certificate));
    assert_false(client_key_fits(slice_text("***"), certificate));
}

static void test_what_is_shown(void **state)
{
    struct client_certificate shown;
    struct slice kept = {0};
    (void)state;
    assert_null(client_certificate_read(join("%s%s", certificate, other_certificate), now_ms,
                                        &arena, &kept));
    assert_true(client_certificate_describe(kept, &shown));
    assert_true(slice_is(shown.subject, "CN=shop,O=Käse\\, GmbH"));
    assert_int_equal(shown.expires_ms, now_ms + 60000);
    assert_int_equal(shown.fingerprint.length, 64);
    /* The audit keeps no more than that. */
    struct slice described = client_certificate_description(kept);
    assert_true(client_certificate_describe(described, &shown));
    assert_int_equal(shown.fingerprint.length, 64);
    assert_false(client_certificate_describe(slice_of(NULL, 0), &shown));
    assert_false(client_certificate_describe(slice_text("c"), &shown));
}

/* A name cannot add lines of its own. */
static void test_names_with_breaks(void **state)
{
    struct client_certificate shown;
    struct slice kept = {0};
    (void)state;
    struct slice evil = issue(own, "a\n1\n2\n-----BEGIN CERTIFICATE-----\n", 60);
    assert_null(client_certificate_read(evil, now_ms, &arena, &kept));
    assert_true(client_certificate_describe(kept, &shown));
    assert_int_equal(shown.expires_ms, now_ms + 60000);
    assert_true(client_key_fits(key, kept));
}

static struct slice issue_until(const char *date)
{
    BIO *in = BIO_new_mem_buf(certificate.data, (int)certificate.length);
    BIO *out = BIO_new(BIO_s_mem());
    X509 *made = PEM_read_bio_X509(in, NULL, NULL, NULL);
    ASN1_STRING_set(X509_getm_notAfter(made), date, -1);
    assert_int_not_equal(X509_sign(made, own, EVP_sha256()), 0);
    PEM_write_bio_X509(out, made);
    X509_free(made);
    BIO_free(in);
    return text_of(out);
}

static void test_invalid_date_is_refused_with_its_cause(void **state)
{
    (void)state;
    EXPECT_WORDS(certificate_fault(issue_until("301301000000Z")), "invalid expiry date");
}

static void test_invalid_date_of_an_issuer_does_not_hide_the_expiry(void **state)
{
    (void)state;
    struct slice kept = {0};
    struct client_certificate shown;
    struct slice chain = join("%s%s", certificate, issue_until("301301000000Z"));
    assert_null(client_certificate_read(chain, now_ms, &arena, &kept));
    assert_true(client_certificate_describe(kept, &shown));
    assert_int_equal(shown.expires_ms, now_ms + 60000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_files_as_they_come),
        cmocka_unit_test(test_older_formats_of_keys),
        cmocka_unit_test(test_wrong_certificates),
        cmocka_unit_test(test_wrong_keys),
        cmocka_unit_test(test_key_and_certificate_belong_together),
        cmocka_unit_test(test_what_is_shown),
        cmocka_unit_test(test_names_with_breaks),
        cmocka_unit_test(test_invalid_date_is_refused_with_its_cause),
        cmocka_unit_test(test_invalid_date_of_an_issuer_does_not_hide_the_expiry),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
