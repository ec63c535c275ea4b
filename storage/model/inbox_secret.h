/* inbox_secret.h - says which of an inbox's secrets signs a request. That matters while both the
 * old and the new secret are valid, and the kind of inbox has room for only one signature.
 * Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_MODEL_INBOX_SECRET_H
#define POSTOFFICE_STORAGE_MODEL_INBOX_SECRET_H

enum inbox_secret {
    INBOX_SECRET_ANY, /* There is nothing to choose. */
    INBOX_SECRET_OLD,
    INBOX_SECRET_NEW,
};

#endif
