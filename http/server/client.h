/* client.h - turns an exchange (exchange.h) into a request on the loop, and sends its answer back,
 * whole or in parts.
 * Thread: the loop. */
#ifndef POSTOFFICE_HTTP_CLIENT_H
#define POSTOFFICE_HTTP_CLIENT_H

#include "http/h2o/exchange.h"
#include "http/server/request.h"

/* The callbacks of the HTTP threads (struct threads_events in threads.h). */
void client_arrived(void *server, struct exchange *exchange);
void client_leaving(void *server);

/* Ends the streamed answers whose clients have gone while there was nothing to send. While the
 * server closes, it also gives up other requests whose clients have gone. With `all`, it treats
 * every client as gone. */
void client_sweep(struct http_server *server, bool all);

/* An answer that is streamed in parts. */
struct streamed_answer {
    bool sending;                             /* A part is on its way to the client. */
    void (*proceed)(struct request *request); /* Called when the client has taken the part. */
    void (*forget)(struct request *request);  /* Called when the request is over. */
};

/* Begins a streamed answer. The header goes with the first part. The request's body is invalid from
 * now on. */
void client_begin_parts(struct request *request, struct streamed_answer *parts, int status,
                        const char *type);
/* Sends request->answer as the next part. Unless that is the last part, proceed() is called once
 * the client has taken it. */
void client_send_part(struct request *request, bool last);
/* Breaks the answer off, so that the client can tell that it is incomplete. No part may be sent
 * afterwards: `sending` stays set. */
void client_cut(struct request *request);

#endif
