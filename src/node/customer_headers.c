#include "customer_headers.h"

#include "http/json/request_body.h"
#include "src/targets/publisher_rule.h"

static void add_fault(void *problem, const char *field, struct slice element, const char *text)
{
    problem_element(problem, field, element, text);
}

int customer_headers_read(const char *json, struct arena *arena, struct slice *ret_templates,
                          struct error *error)
{
    struct backend_publisher_change change = {};
    struct problem problem = {};
    struct encoder body = {};
    encoder_print(&body, "{\"header_templates\": %s}", json != NULL ? json : "null");
    request_body_publisher_change(arena_copy(arena, encoder_slice(&body)), PUBLISHER_HTTP, arena,
                                  &problem, &change);
    encoder_close(&body);
    publisher_rule_check(&change.options, add_fault, &problem);
    *ret_templates = change.options.header_templates;
    if (problem.status == 0)
        return 0;
    return error_set(error, ERR_INVALID, "--customer-header-templates is invalid: %s",
                     problem.error_count > 0 ? problem.errors[0].text
                                             : "a JSON object is expected");
}
