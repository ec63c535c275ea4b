/* model_internal.h - what model.c (commands) and model_queries.c (the model's state, and
 * comparisons with stores) share. */
#ifndef POSTOFFICE_TESTS_SIM_MODEL_INTERNAL_H
#define POSTOFFICE_TESTS_SIM_MODEL_INTERNAL_H

#include "../unit/storage/naive.h"
#include "model.h"

struct model {
    struct naive *naive;
    struct arena arena;
};

#endif
