/* model_internal.h - what model.c (commands) and model_queries.c (the model's state, and
 * comparisons with stores) share. */
#ifndef POSTOFFICE_TESTS_SIM_MODEL_INTERNAL_H
#define POSTOFFICE_TESTS_SIM_MODEL_INTERNAL_H

#include "../unit/storage/naive.h"
#include "model.h"

struct model {
    struct naive *naive;
    struct arena arena;
    uint64_t seal_key;    /* The id of the cluster's key for secrets. */
    bool has_key_history; /* The history shows the changes of that key. */
};

#endif
