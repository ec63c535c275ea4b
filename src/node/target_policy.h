/* target_policy.h - derives the addresses that deliveries may reach from the settings. Thread:
 * main. */
#ifndef POSTOFFICE_TARGET_POLICY_H
#define POSTOFFICE_TARGET_POLICY_H

#include "settings.h"
#include "src/targets/address/address_policy.h"

/* Fills the policy. It counts as the cluster's own addresses those on which this node
 * listens, and those of initial members that are given as IP addresses.
 * leader/self_target_guard.h adds the members that are given by name. Errors: ERR_INVALID. */
int target_policy_fill(const struct settings *settings, struct address_policy *ret_policy,
                       struct error *error);

#endif
