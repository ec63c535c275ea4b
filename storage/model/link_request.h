/* link_request.h - the body of POST /api/topics/{name}/link, by which one cluster, the *site*, passes
 * messages to another, the *centre*. On the wire it is in the gzip format.
 *
 *     body: head | line ...
 *     line: position u64 | replay u32 | flags u8 | length u32 | message record (command.h)
 *
 * A record has every field of a message, and its provenance. A link has one request in flight at a
 * time. The lines of a request are either in the order of the site's topic, or they are all sent
 * *again*, that is, retried by hand or replayed. link_mark.h says what the centre stores.
 * Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_MODEL_LINK_REQUEST_H
#define POSTOFFICE_STORAGE_MODEL_LINK_REQUEST_H

#include "id_space.h"
#include "provenance.h"

#define LINK_CONTENT_TYPE "application/vnd.postoffice.link"
enum { LINK_BEAT_SECONDS = 60 }; /* The `beat_seconds` of a link with the default options. */

struct link_head {
    bool test;  /* The request is only a test, so nothing is stored. */
    bool again; /* The lines are retried by hand or replayed, and so out of order. */
    bool idle;  /* The request has no lines, and no message waits at the site. */
    /* The centre has refused these lines as behind its mark (link_mark.h), and the site confirms
     * them. */
    bool rewinds;
    bool continues; /* The publisher has delivered messages before. */
    /* The next two flags are set only after the centre has reported its id space, because older
     * centres refuse them. */
    bool has_met; /* The centre has answered this link before. */
    bool lacks;   /* The site no longer has all of the lost messages up to `resent_upto`. */
    /* The site's id space, which a restore changes. The ids of its topic and publisher follow. */
    uint64_t id_space;
    uint32_t topic_id;
    uint32_t publisher_id;
    /* The interval of the link's heartbeats. After five intervals without a request, the link
     * counts as silent; UINT32_MAX: never. */
    uint32_t beat_seconds;
    /* The site is done with all positions below this one. It does not apply with `again`. */
    uint64_t next;
    uint64_t acknowledged; /* The last position that the centre has taken; 0: not known. */
    /* The last position of the lost messages that the site replays; 0: none. */
    uint64_t resent_upto;
    /* The centre has said that it understands lines with `is_hashed`. This member is not sent. */
    bool centre_hashes;
};

struct link_line {
    uint64_t position; /* The message's position in the site's topic. */
    uint32_t replay_id;
    bool doubt; /* An earlier request with this line may have arrived. */
    /* The line has the message's plain id space, from which the centre derives the origin id and
     * the last entry of `via` (provenance.h). That saves space, because those two do not compress.
     * link_line_encode() sets the flag. */
    bool is_brief;
    bool is_hashed; /* The line is brief, and its origin id is a hashed public id. */
    /* link_line_next() sets the members from here on. */
    int code; /* 0, or why the record cannot be decoded. */
    struct message message;
    struct provenance provenance;
    uint64_t fingerprint; /* A hash that is the same each time that the site repeats the line. */
    /* The message says that it has left the centre's topic, but that topic does not know it. So it
     * may come from a copy of the centre (storage/query/link_echo.h). */
    bool is_foreign;
    bool is_erased; /* The centre's topic has had the message, and has a tombstone of it. */
};

void link_head_encode(struct encoder *out, const struct link_head *head);
/* Removes the head from the front of the body. Errors: ERR_CORRUPT, ERR_VERSION. */
int link_head_next(struct slice *body, struct link_head *ret_head);

/* What link_line_encode() needs to know of the site. */
struct link_sender {
    uint64_t id_space;
    /* The message's id space. It differs from `id_space` if the message is older than a restore. */
    uint64_t message_space;
    struct slice topic;
    uint64_t origins_from; /* The first id that gets an origin id of its own (provenance.h). */
    bool has_met;          /* The centre has answered before, and so takes brief lines. */
    bool is_hashed;        /* The message's public id is hashed (id_space.h). */
    bool centre_hashes;    /* The centre understands lines with `is_hashed`. */
};
/* Appends a line with its position, replay, doubt and message. `scratch` is emptied. */
void link_line_encode(struct encoder *out, const struct link_line *line,
                      const struct link_sender *sender, struct encoder *scratch);
/* Returns the largest size that a line with this message can have. */
size_t link_line_size(const struct message *message);
/* Removes the next line from the body, from which *ret_line borrows. A brief line is completed in
 * place, so that it has the same fingerprint as its full form. Errors: ERR_END; ERR_CORRUPT and
 * ERR_VERSION if no further line can be found. */
int link_line_next(struct slice *body, struct link_line *ret_line);

#endif
