#include "authority.h"

#include "base/ip_address.h"
#include "base/memory.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

enum { DAY = 86400, FILES = 256 };

struct authority {
    char folder[64];
    EVP_PKEY *key;
    X509 *certificate;
    char *names[FILES]; /* Of what was written. */
    unsigned count;
};

static void add_extension(X509 *certificate, int kind, const char *value)
{
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, NULL, kind, value);
    assert_non_null(extension);
    assert_int_equal(X509_add_ext(certificate, extension, -1), 1);
    X509_EXTENSION_free(extension);
}

static X509 *make(const char *name, EVP_PKEY *key, int days)
{
    static long serial;
    X509 *certificate = X509_new();
    X509_NAME *subject = X509_get_subject_name(certificate);
    X509_set_version(certificate, 2);
    ASN1_INTEGER_set(X509_get_serialNumber(certificate), ++serial);
    X509_gmtime_adj(X509_getm_notBefore(certificate), -30L * DAY);
    X509_gmtime_adj(X509_getm_notAfter(certificate), (long)days * DAY);
    X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_ASC, (const unsigned char *)name, -1, -1, 0);
    X509_set_pubkey(certificate, key);
    return certificate;
}

static const char *open_file(struct authority *authority, const char *name, FILE **ret)
{
    char path[128];
    assert_true(authority->count < FILES);
    snprintf(path, sizeof path, "%s/%u-%s", authority->folder, authority->count, name);
    authority->names[authority->count++] = memory_text(path);
    *ret = fopen(path, "w");
    assert_non_null(*ret);
    return authority->names[authority->count - 1];
}

static const char *write_certificate(struct authority *authority, X509 *what)
{
    FILE *file;
    const char *path = open_file(authority, "certificate", &file);
    assert_int_equal(PEM_write_X509(file, what), 1);
    fclose(file);
    return path;
}

struct authority *authority_new(void)
{
    struct authority *authority = memory_new_zeroed(1, sizeof *authority);
    snprintf(authority->folder, sizeof authority->folder, "/tmp/postoffice-authority-XXXXXX");
    assert_non_null(mkdtemp(authority->folder));
    authority->key = EVP_EC_gen("P-256");
    authority->certificate = make("authority", authority->key, 365);
    X509_set_issuer_name(authority->certificate, X509_get_subject_name(authority->certificate));
    add_extension(authority->certificate, NID_basic_constraints, "critical,CA:TRUE");
    assert_true(X509_sign(authority->certificate, authority->key, EVP_sha256()) > 0);
    write_certificate(authority, authority->certificate);
    return authority;
}

void authority_free(struct authority *authority)
{
    for (unsigned i = 0; i < authority->count; i++) {
        unlink(authority->names[i]);
        free(authority->names[i]);
    }
    rmdir(authority->folder);
    X509_free(authority->certificate);
    EVP_PKEY_free(authority->key);
    free(authority);
}

struct secure_files authority_files(struct authority *authority, const char *host, int days)
{
    char names[300];
    FILE *file;
    struct ip_address address;
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *certificate = make(host, key, days);
    bool is_address = ip_address_parse(host, &address);
    snprintf(names, sizeof names, "%s:%s", is_address ? "IP" : "DNS", host);
    X509_set_issuer_name(certificate, X509_get_subject_name(authority->certificate));
    add_extension(certificate, NID_subject_alt_name, names);
    assert_true(X509_sign(certificate, authority->key, EVP_sha256()) > 0);
    struct secure_files files = {
        .certificate = write_certificate(authority, certificate),
        .key = open_file(authority, "key", &file),
        .authorities = authority->names[0],
    };
    assert_int_equal(PEM_write_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL), 1);
    fclose(file);
    X509_free(certificate);
    EVP_PKEY_free(key);
    return files;
}

struct ssl_ctx_st *authority_issue(struct authority *authority, const char *host, int days)
{
    struct ssl_ctx_st *credentials = NULL;
    struct error error = {0};
    struct secure_files files = authority_files(authority, host, days);
    assert_int_equal(secure_load(&files, &credentials, &error), 0);
    return credentials;
}
