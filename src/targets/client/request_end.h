/* request_end.h - how a request has ended, whichever client has sent it (http_client.h). */
#ifndef POSTOFFICE_TARGETS_REQUEST_END_H
#define POSTOFFICE_TARGETS_REQUEST_END_H

enum request_end {
    REQUEST_COMPLETE,  /* The whole response was read. */
    REQUEST_TRUNCATED, /* Our reader has refused the rest of the response. */
    REQUEST_HELD_BACK, /* The request was not allowed to go out, or to be repeated. */
    REQUEST_TIMED_OUT,
    REQUEST_NO_ADDRESS,
    REQUEST_NO_CONNECTION,
    REQUEST_NO_HANDSHAKE,
    REQUEST_BAD_CERTIFICATE,
    REQUEST_BROKEN, /* The connection ended before the response. */
    REQUEST_FAILED, /* Any other failure, such as a response that is not HTTP. */
};

#endif
