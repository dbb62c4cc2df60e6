#include "daemon/tree/pins.h"

#include <sstream>

#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {
constexpr std::size_t kMostPinBytes = 1 << 20;
}  // namespace

Result<Pins> Pins::open(const std::string& data_dir) {
  Pins out(data_dir + "/pins");
  const auto text = read_whole_file(out.file_, kMostPinBytes);
  if (!text && text.error().code != Errc::kNotFound) {
    return fail(Errc::kRefused, text.error().text + "; remove the file, and pin the paths again");
  }
  std::istringstream in(text.value_or(""));
  for (std::string path; std::getline(in, path, '\0');) out.paths_.insert(path);
  return out;
}

Result<void> Pins::add(const std::string& path) {
  if (!path.starts_with('/') || path.find('\0') != std::string::npos) {
    return fail(Errc::kInvalid, "a pin is a path from the top of the volume");
  }
  auto paths = paths_;
  paths.insert(path);
  return save(std::move(paths));
}

Result<void> Pins::remove(const std::string& path) {
  auto paths = paths_;
  if (paths.erase(path) == 0) return fail(Errc::kNotFound, "it has no pin of its own; see `kinfs pin --list`");
  return save(std::move(paths));
}

Result<void> Pins::save(std::set<std::string> paths) {
  std::string text;
  for (const auto& path : paths) text += path + '\0';
  if (text.size() > kMostPinBytes) return fail(Errc::kTooLarge, "there are too many pins; pin a folder above them");
  auto written = write_whole_file(file_, text, 0600);
  if (written) paths_ = std::move(paths);
  return written;
}

}  // namespace kinfs::daemon
