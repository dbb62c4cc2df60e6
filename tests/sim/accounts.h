// Snapshots, for mixed_workload.h. On each host a clerk keeps books whose files depend on each other: it writes to two
// files that stay open, makes and removes receipts, and moves them and a folder to and fro. Meanwhile a colleague
// makes snapshots of these books, and removes those of any host. It must hold that:
//  - each snapshot that was made and not removed can be read whole, on another host too;
//  - it is a state that the clerk passed through while it was made. A full disk, a daemon that was away, or a pause
//  that
//    may have run out excuse that: the snapshot then is what a crash would have left;
//  - in the end, the pools have only rows that a snapshot needs.
//
// Threading: none; everything happens in the events of the World.
#pragma once

#include "sim/album.h"

namespace kinfs::sim {

class Accounts {
 public:
  /// `album` lends its view of the past.
  Accounts(World& world, Album& album) : world_(world), album_(album) {}

  Result<Unit> set_up(SimMount& mount);
  /// Takes some steps. After an error, or on a later mount of its host, the clerk does nothing any more.
  Task<Unit> keep_books(SimMount& mount);
  /// Makes or removes one snapshot.
  Task<Unit> audit(SimMount& mount);
  /// Call it when all is calm.
  void judge(SimMount& mount, bool had_full_disks);

 private:
  struct Books {
    SimMount* mount = nullptr;
    std::uint64_t top = 0;
    std::map<std::string, std::uint64_t> trays, handles;  // by name
    std::string box = "in";                               // the tray that has the folder
    std::vector<Texts> states = std::vector<Texts>(1);    // the last one may be under way
    bool has_failed = false;
  };
  struct Made {
    std::size_t host = 0;
    std::vector<Texts> states;  // one of which it must be; none: any will do
  };
  Task<Result<Unit>> open_books(Books& books);
  Task<Result<std::uint64_t>> create(Books& books, std::string tray, std::string name);
  Task<Result<Unit>> write(Books& books, std::string path, std::uint64_t handle, Bytes text);
  Task<Result<Unit>> move(Books& books, std::string tray, std::string name);
  Task<Result<Unit>> step(Books& books);
  Task<Result<Bytes>> ask(std::size_t host, std::string command, std::vector<std::string> arguments);
  Task<Unit> make(SimMount& mount);
  bool has_garbage() const;

  World& world_;
  Album& album_;
  std::vector<Books> books_ = std::vector<Books>(world_.hosts());
  std::map<std::string, Made> made_;  // by name
  std::uint64_t count_ = 0;
};

}  // namespace kinfs::sim
