/* picohttpparser.h - other people's parser, beside which ours are tested. libh2o exports it without
 * a header. Thread: any. */
#ifndef POSTOFFICE_TESTS_FUZZ_PICOHTTPPARSER_H
#define POSTOFFICE_TESTS_FUZZ_PICOHTTPPARSER_H

#include <stddef.h>

struct phr_header {
    const char *name;
    size_t name_length;
    const char *value;
    size_t value_length;
};

/* Both return the length of the head, -1 if it is not sound, -2 if it is not whole. */
int phr_parse_request(const char *bytes, size_t length, const char **method, size_t *method_length,
                      const char **path, size_t *path_length, int *minor_version,
                      struct phr_header *headers, size_t *header_count, size_t last_length);
int phr_parse_response(const char *bytes, size_t length, int *minor_version, int *status,
                       const char **reason, size_t *reason_length, struct phr_header *headers,
                       size_t *header_count, size_t last_length);

#endif
