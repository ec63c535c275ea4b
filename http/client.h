/* client.h - requests of clients, on the loop: an exchange (exchange.h) becomes a request,
 * and its answer goes back, as a whole or in parts.
 * Thread: the loop. */
#ifndef POSTOFFICE_HTTP_CLIENT_H
#define POSTOFFICE_HTTP_CLIENT_H

#include "http/exchange.h"
#include "http/request.h"

/* The events of the HTTP threads (threads.h). */
void client_arrived(void *server, struct exchange *exchange);
void client_leaving(void *server);

/* Ends the requests whose clients have gone while a long answer had nothing to send. While
 * the server closes it gives up those that nobody waits for, or `all`. */
void client_sweep(struct http_server *server, bool all);

/* An answer that goes on after its beginning. */
struct long_answer {
    bool sending; /* A part is on its way to the client. */
    void (*proceed)(struct request *request); /* The client has taken it. */
    void (*forget)(struct request *request);  /* The request is over. */
};

/* Begins such an answer; the header goes with the first part. The body of the request is
 * not valid any more. */
void client_begin_parts(struct request *request, struct long_answer *parts,
                        int status, const char *type);
/* Sends request->answer as the next part. proceed() follows, unless it is the last. */
void client_send_part(struct request *request, bool last);
/* Breaks the answer off, so that the client cannot take it for whole. No part may be sent
 * afterwards: `sending` stays set. */
void client_cut(struct request *request);

#endif
