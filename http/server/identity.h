/* identity.h - authenticates and authorizes callers.
 *
 * A request has a token in `Authorization: Bearer TOKEN` (RFC 6750), or as the password of Basic
 * (RFC 7617), so that an old client needs only a URL with credentials. The web admin sends a cookie
 * instead (session_cookie.h). The token's role has rights, and the route table says which right
 * each route needs:
 *
 *                PUBLISH  WATCH  READ  SUBSCRIBE  OPERATE  ADMIN
 *     publish       x
 *     subscribe             x              x
 *     read                  x     x
 *     operate       x       x     x        x         x
 *     admin         x       x     x        x         x       x
 *
 * The roles monitor and backup have one route each, and the role pull may only poll.
 *
 * A token may be limited to topics. Naming another topic then gets 403, whether it exists or not.
 * An id that belongs to another topic gets 404, and lists leave other topics out.
 * http/rules/limited.h has all rules for such a token.
 * Thread: the loop. */
#ifndef POSTOFFICE_HTTP_IDENTITY_H
#define POSTOFFICE_HTTP_IDENTITY_H

#include "http/server/request.h"

/* Sets request->caller, unless another member has done so (forward.h). Returns false if the request
 * was refused, or waits for this node to catch up. */
bool identity_admit(struct request *request);

/* Does the same for an inbox, whose sender needs a token that may publish to the path's topic: this
 * one, or without data that of the header Authorization. */
bool identity_admit_sender(struct request *request, struct slice token);
/* Returns whether this node knows that token, without refusing the request. */
bool identity_knows_sender(struct request *request, struct slice token);

enum identity_found { IDENTITY_FOUND, IDENTITY_UNKNOWN, IDENTITY_WAITS };

/* Finds the caller without refusing the request. The caller's texts are borrowed until the next
 * turn of the loop. */
enum identity_found identity_find(struct request *request, struct backend_caller *ret_caller);
bool identity_of_token(const struct request *request, struct slice token,
                       struct backend_caller *ret_caller);
/* Answers 401 for an unknown token, or lets the request wait in the same way. */
void identity_refuse_token(struct request *request);

/* Returns whether the client's token still has the route's right. Long streams check this from time
 * to time. */
bool identity_is_still_valid(struct request *request);

/* Calls the route's handler, at once or later, if the path names something within the caller's
 * topics. Otherwise it refuses the request. */
void identity_confine(struct request *request);

/* Returns whether the topic is among the caller's. */
bool identity_has_topic(const struct request *request, struct slice topic);
/* Sets the problem if the topic is not among the caller's, unless there is a problem already. */
void identity_check_topic(const struct request *request, struct slice topic,
                          struct problem *problem);

/* Returns whether the message is scheduled, and the caller must not cancel it because the vendor's
 * publishers get it too. */
bool identity_shares_scheduled(const struct request *request, const struct message_view *message);

/* Sets the problem if the caller must not decide for this publisher of the message that the path
 * names (0: for all of them). */
void identity_check_delivery(const struct request *request, uint32_t publisher_id,
                             struct problem *problem);

/* Returns the name under which a refused request to publish counts (producers.h), or an empty slice
 * for a stranger or a customer. It is borrowed until the next turn of the loop. */
struct slice identity_of_producer(struct request *request);

/* Returns the scope of the caller's idempotency keys, which is 0 without a token. */
uint32_t identity_scope(const struct request *request);

/* These encode and decode a caller for another member. Decoding borrows, and returns false for
 * malformed input. */
void identity_encode(struct encoder *out, const struct backend_caller *caller);
bool identity_decode(struct decoder *in, struct backend_caller *ret_caller);

#endif
