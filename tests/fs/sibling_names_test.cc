// A command on one name of a row changes no other name, whatever history the siblings have.
#include <gtest/gtest.h>

#include <array>
#include <cstdint>
#include <iterator>
#include <map>
#include <random>
#include <string>
#include <utility>

#include "mount_fixture.h"

namespace kinfs::fs::test {
namespace {

enum class Command : std::uint8_t {
  kWrite,
  kSave,
  kRemove,
  kMoveAway,
  kMoveOverSibling,
  kCopyToPlain,
  kCopyFromPlain,
  kUndo
};
using Files = std::map<std::string, std::string>;  // name -> content

class SeedsOfSiblings : public Hosts, public testing::WithParamInterface<int> {
 protected:
  static Files files_on(Mount& host) {
    Files files;
    for (const auto& name : host.ls("d")) files[name] = host.read("d/" + name);
    return files;
  }
  std::string any_of(const Files& files) {
    return std::next(files.begin(), static_cast<std::ptrdiff_t>(random_() % files.size()))->first;
  }
  /// A removal meets another host's put, and is undone. The call is then tried again: `name` must mean the same file.
  void remove_and_undo(const std::string& name) {
    const auto row = [&](const RowId& id) { return cluster.wait(rows_.row(id, Freshness::kNow)).value(); };
    const auto directory = row({root_directory(), "d"})->view.names.front().entry.directory_id;
    const auto before = row({directory, "f"});
    const auto change = rows_.removal(before, "f", *before->view.find(name), std::nullopt);
    if (random_() % 4 != 0) MUST(cluster.wait(rows_.put_row(directory, change)));
    cluster.wait(rows_.undoer().take_back_always(directory, change));
  }
  /// Does it on `host`, and in `files`.
  void run(Mount& host, Command command, const std::string& name, Files& files) {
    if (command == Command::kUndo) return remove_and_undo(name);
    const auto text = std::to_string(++texts_);
    const auto path = "d/" + name;
    const auto before = std::exchange(files[name], text);
    if (command == Command::kCopyToPlain) {
      MUST(host.write("d/f", before));
      files.erase(name);
      files["f"] = before;
    } else if (command == Command::kCopyFromPlain && name != "f" && files.contains("f")) {
      MUST(host.write(path, files["f"]));
      files.erase(name);
    } else if (command == Command::kWrite) {
      MUST(host.write(path, text));
    } else if (command == Command::kSave) {
      MUST(host.write(text, text));
      MUST(host.mv(text, path));
    } else if (command == Command::kMoveOverSibling && files.rbegin()->first != name) {
      MUST(host.write(path, text));
      MUST(host.mv(path, "d/" + files.rbegin()->first));
      files.rbegin()->second = text;
      files.erase(name);
    } else {
      MUST(command == Command::kRemove ? host.rm(path) : host.mv(path, text));
      files.erase(name);
    }
  }
  /// All hosts write while they are cut off, often to the same name.
  void work_apart() {
    const std::array<Mount*, 3> hosts{&a, &b, &c};
    Files files;
    for (auto* host : hosts) files = files_on(*host);
    cut(b);
    cut(c);
    const auto favourite = any_of(files);
    for (int i = 0; i < 4; ++i) {
      auto& host = *hosts.at(random_() % hosts.size());
      const auto command = random_() % 3 == 0 ? Command::kSave : Command::kWrite;
      run(host, command, random_() % 3 == 0 ? any_of(files) : favourite, files);
      cluster.advance_ms(10);
    }
    heal();
  }

  RowClient rows_{b.client, b.env, kVolumeHome};
  std::mt19937 random_{static_cast<std::uint32_t>(GetParam())};
  int texts_ = 0;
};

TEST_P(SeedsOfSiblings, ACommandChangesOnlyTheNameThatItIsGiven) {
  MUST(a.mkdir("d"));
  MUST(a.write("d/f", "first"));
  later();
  if (GetParam() >= 200) a.client.skew_ms = c.client.skew_ms = 365 * 86'400'000LL;
  work_apart();
  auto files = files_on(b);
  for (int step = 0; !files.empty(); ++step) {
    if (step < 8 && random_() % 2 == 0) {
      work_apart();
      files = files_on(b);
      continue;
    }
    const auto name = random_() % 8 == 0 && !files.contains("f") ? "f" : any_of(files);
    const auto command = static_cast<Command>(random_() % (files.contains(name) ? 8 : 2));
    ASSERT_NO_FATAL_FAILURE(run(b, command, name, files));
    later();
    ASSERT_EQ(files_on(c), files) << "command " << static_cast<int>(command) << " on " << name;
    ASSERT_EQ(files_on(b), files);
  }
}

INSTANTIATE_TEST_SUITE_P(All, SeedsOfSiblings, testing::Range(0, 300));

}  // namespace
}  // namespace kinfs::fs::test
