// Hands each message and each request to the part of a node that it is for.
//
// Threading: none.
#pragma once

#include "cluster/core/node_parts.h"

namespace kinfs::cluster {

/// `message` must be one that the node serves (Admission::serving).
void route(NodeParts& node, Message& message);
/// The rest of route(), for a message whose guards are saved (guard_rows.h).
void serve(NodeParts& node, Message& message);
/// `request` must be one that the node serves (Admission::refusal).
void route(NodeParts& node, const Asker& asker, Request request);

}  // namespace kinfs::cluster
