#include "storage/disk/rocks_guard.h"

#include <rocksdb/file_system.h>

#include <optional>
#include <utility>

#include "storage/disk/disk_room.h"
#include "storage/disk/log_padding.h"

namespace kinfs {
namespace {

constexpr const char* kRefusalWords = "a compaction must leave the reserve free";

// RocksDB announces, opens and writes a table on one thread, and passes nothing of ours along.
thread_local std::string family_of_next_file;
thread_local const std::atomic<bool>* stop_of_descent = nullptr;

/// RocksDB's file of messages. Debian's build fails an assertion at the next message after a failed write, so this file
/// reports none.
class MessageFile : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  using FSWritableFileOwnerWrapper::FSWritableFileOwnerWrapper;
  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
    FSWritableFileOwnerWrapper::Append(data, options, debug).PermitUncheckedError();
    return rocksdb::IOStatus::OK();
  }
  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           const rocksdb::DataVerificationInfo& /*sum*/, rocksdb::IODebugContext* debug) override {
    return Append(data, options, debug);
  }
};

}  // namespace

class RocksGuard::File : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  File(std::unique_ptr<rocksdb::FSWritableFile> file, RocksGuard& guard, const std::string& name, std::string compacted)
      : FSWritableFileOwnerWrapper(std::move(file)), guard_(guard), compacted_(std::move(compacted)) {
    if (name.ends_with(".log")) log_.emplace(name);
  }

  /// The store has checked the room for each write to the log.
  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
    if (log_) log_->before_append(data.size());
    if (!log_ && !guard_.admits(data.size(), compacted_)) return rocksdb::IOStatus::NoSpace(kRefusalWords);
    return FSWritableFileOwnerWrapper::Append(data, options, debug);
  }
  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           const rocksdb::DataVerificationInfo&, rocksdb::IODebugContext* debug) override {
    return Append(data, options, debug);
  }
  rocksdb::IOStatus Sync(const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug) override {
    if (log_) log_->synced();
    return FSWritableFileOwnerWrapper::Sync(options, debug);
  }
  rocksdb::IOStatus Close(const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug) override {
    if (log_) log_->remove(target()->GetFileSize(options, debug));
    return FSWritableFileOwnerWrapper::Close(options, debug);
  }
  /// RocksDB would allocate the greatest size of each file in advance, whatever the disk has left.
  void SetPreallocationBlockSize(std::size_t) override {
    FSWritableFileOwnerWrapper::SetPreallocationBlockSize(log_ ? Ballast::kSlackBytes / 2 : 0);
  }

 private:
  RocksGuard& guard_;
  std::optional<LogPadding> log_;
  const std::string compacted_;
};

class RocksGuard::Files : public rocksdb::FileSystemWrapper {
 public:
  explicit Files(RocksGuard& guard) : FileSystemWrapper(rocksdb::FileSystem::Default()), guard_(guard) {}
  const char* Name() const override { return "kinfs.RocksGuard"; }
  rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* out,
                                    rocksdb::IODebugContext* debug) override {
    auto family = std::exchange(family_of_next_file, {});
    auto status = target()->NewWritableFile(name, options, out, debug);
    if (!status.ok()) return status;
    if (name.ends_with("/LOG")) {
      *out = std::make_unique<MessageFile>(std::move(*out));
    } else {
      *out = std::make_unique<File>(std::move(*out), guard_, name, std::move(family));
    }
    return status;
  }
  /// The wrapper would pass NewWritableFile() by.
  rocksdb::IOStatus NewLogger(const std::string& name, const rocksdb::IOOptions& options,
                              std::shared_ptr<rocksdb::Logger>* out, rocksdb::IODebugContext* debug) override {
    return FileSystem::NewLogger(name, options, out, debug);  // NOLINT(bugprone-parent-virtual-call)
  }

 private:
  RocksGuard& guard_;
};

RocksGuard::RocksGuard(std::string path, Ballast& ballast)
    : path_(std::move(path)), ballast_(ballast), env_(rocksdb::NewCompositeEnv(std::make_shared<Files>(*this))) {}

void RocksGuard::allow(const std::atomic<bool>* stops) { stop_of_descent = stops; }

bool RocksGuard::is_refusal(const rocksdb::Status& status) {
  return status.ToString().find(kRefusalWords) != std::string::npos;
}

bool RocksGuard::take_refusal(const std::string& family) {
  const std::lock_guard lock(mutex_);
  return refused_.erase(family) != 0;
}

bool RocksGuard::admits(std::uint64_t bytes, const std::string& compacted) {
  if (compacted.empty()) {
    ballast_.make_room(bytes + Ballast::kSlackBytes, Ballast::Spend::kAll);
    return true;
  }
  if (stop_of_descent != nullptr && *stop_of_descent) return false;
  if (const auto disk = usage_of_disk(path_); disk.free_bytes >= bytes + reserve_of(disk.total_bytes)) return true;
  if (stop_of_descent != nullptr) return ballast_.borrow(bytes);
  const std::lock_guard lock(mutex_);
  refused_.insert(compacted);
  return false;
}

void RocksGuard::OnTableFileCreationStarted(const rocksdb::TableFileCreationBriefInfo& table) {
  family_of_next_file = table.reason == rocksdb::TableFileCreationReason::kCompaction ? table.cf_name : "";
}

void RocksGuard::OnBackgroundError(rocksdb::BackgroundErrorReason, rocksdb::Status* status) {
  if (is_refusal(*status)) *status = rocksdb::Status::OK();
}

}  // namespace kinfs
