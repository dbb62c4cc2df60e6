// The three ways to other hosts: single messages, calls that await a reply, and blocks.
#pragma once

#include "cluster/core/network/block_sender.h"
#include "cluster/core/network/receipts.h"

namespace kinfs::cluster {

class Network : public Sender {
 public:
  template <class Self>
  struct Ref {
    Self& net_;
  };
  Network(Run& run, Ring& ring, const OwnDisk& disk, const Backlog& backlog, GuardRows& guards, Effects& effects)
      : Sender({run, ring, disk, guards, effects}),
        calls({run, ring, effects}, *this),
        block_sender({run, ring, disk, backlog}, calls),
        receipts({run, ring}, *this) {}

  Calls calls;
  BlockSender block_sender;
  Receipts receipts;
};

}  // namespace kinfs::cluster
