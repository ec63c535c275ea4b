/* definitions.h - topics and publishers as a file that people keep in git:
 *
 *     {"topics": [{"name": "orders", "origin_host": "shop.example"}],
 *      "publishers": [{"topic": "orders", "target": "https://crm.example/hook",
 *                      "secret": {"env": "CRM_SECRET"}}]}
 *
 * Fields are those of the API. An option that is absent has its default. Credentials
 * are never in the file: they come from {"env": NAME} or {"file": PATH}, which may also
 * stand for a header's value and an origin host. Thread: any. */
#ifndef POSTOFFICE_DEFINITIONS_DEFINITIONS_H
#define POSTOFFICE_DEFINITIONS_DEFINITIONS_H

#include "json_tree.h"

/* What one entry of the file stands for. */
struct definition {
    char *key;     /* Two entries with the same one are the same thing. */
    json_t *body;  /* As the API takes it to create it. */
    json_t *state; /* As the API then shows its options; credentials as ***. */
    /* A credential that is not there, in words, and its option; NULL: none. What has one
     * already keeps it. */
    char *missing;
    const char *missing_field;
    char *earlier_key; /* Of "moved_from"; NULL: none. */
    /* Those that it names, as {"field", "path", "mark", "changed_ms"}; NULL: none. */
    json_t *files;
    char *
        refusal; /* Why every node would refuse it; NULL: it is not known to. */
};

struct definitions {
    struct definition *topics;
    size_t topic_count;
    struct definition *publishers;
    size_t publisher_count;
    /* The files that entries name, with their marks (credential.h) by path. After a failure
     * those up to the wrong entry: a file may be the reason. */
    json_t *files;
};

/* Reads and checks the whole file; "-" is standard input. Errors name the entry and the
 * field. Close *ret in any case. */
int definitions_read(const char *path, struct definitions *ret,
                     struct error *error);
/* Fails if a node would refuse one of the publishers. `postoffice apply` then changes
 * nothing, whereas a node starts, and applies the others. */
int definitions_check(const struct definitions *definitions,
                      struct error *error);
void definitions_close(struct definitions *definitions);

/* Checks one entry. `where` names it in errors. */
int definition_topic(const json_t *entry, const char *where,
                     struct definition *ret, struct error *error);
int definition_publisher(const json_t *entry, const char *where,
                         struct definition *ret, struct error *error);
void definition_close(struct definition *definition);

/* The key of what a list of the API shows. The caller frees it. */
char *definition_key_topic(const json_t *shown);
char *definition_key_publisher(const json_t *shown);

/* Whether the topic is one of Postoffice's own, which no file is about. */
bool definition_is_internal(const json_t *topic);

/* The options by which a topic or a publisher is defined; NULL ends a list. */
extern const char *const definition_topic_fields[];
extern const char *const definition_publisher_fields[];
/* Whether the file may only refer to it. The API shows it as ***, and a certificate as
 * its subject. */
bool definition_is_credential(const char *field);

#endif
