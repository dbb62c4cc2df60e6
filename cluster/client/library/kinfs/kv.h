// libkinfs: keys and values, counters and sets in a kinfs cluster. The manual is libkinfs(3). Needs C++17.
//
// A Client sends each request straight to a host that owns the key. It follows failures and changes of members by
// itself. Keys, values and members are any bytes.
//
// Threading: any threads may call one Client at once.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <tl/expected.hpp>
#include <vector>

namespace kinfs::kv {

/// After any error but kUnconfirmed, nothing was changed.
enum class Errc {
  kInvalid,      // a wrong setting, key, context or option, or a volume of another type
  kDenied,       // the token is wrong or revoked, or does not allow this
  kChanged,      // see Options::if_unchanged
  kTooLarge,     // the key, the value, or the number of siblings
  kUnavailable,  // no host could serve the request
  kUnconfirmed,  // the change may be stored or not
};

struct Error {
  Errc code;
  std::string message;
};

template <class T>
using Result = tl::expected<T, Error>;
/// Called once, on the Client's own thread. It may call the Client, but must not throw, nor destroy the Client.
template <class T>
using Done = std::function<void(Result<T>)>;
/// Returns one value for two or more siblings, the latest first. Runs on the thread that gets the result.
using Reconcile = std::function<std::string(const std::string& key, const std::vector<std::string>& siblings)>;

struct Settings {
  std::vector<std::string> urls = {};  // of some hosts or a load balancer, such as "https://alma.example:7980"
  std::string token = {};              // from `kinfs token create`
  std::string volume = "kv";
  Reconcile reconcile = {};         // none: a get returns all siblings
  std::string ca_file = {};         // certificates to trust, in place of those of the system
  std::uint32_t timeout_ms = 2000;  // for each host that is asked
  bool goes_to_owners = true;       // false: only `urls` are asked, in their order
};

struct Options {
  std::uint32_t r = 0;  // hosts that must answer a read; 0: as the cluster says, and fewer if they are away
  std::uint32_t w = 0;  // the same for a write
  bool sync = true;     // these hosts have the write on their disks
  /// A put or a removal fails with kChanged unless the key has just the values that its context names.
  bool if_unchanged = false;
};

/// Names the values that a write replaces. It is valid on all hosts, for one key. By default it names none.
struct Context {
  std::string text = {};
  /// Names whatever the key has when the write arrives.
  static Context all() { return {"*"}; }
};

struct Got {
  std::vector<std::string> values;  // none: the key is absent; several: siblings, the latest first
  Context context;                  // names all siblings, also if they were reconciled
  bool is_degraded = false;         // too few hosts have answered, so there may be newer values
};

struct Written {
  Context context;           // names the new value
  bool is_degraded = false;  // too few hosts have the change so far
};

struct Count {
  std::int64_t value = 0;
  bool is_degraded = false;
};

struct Members {
  std::vector<std::string> values;  // ascending
  bool is_degraded = false;
};

class Client {
 public:
  /// Fails unless one of the URLs answers, and the token opens the volume.
  [[nodiscard]] static Result<Client> connect(Settings settings);
  Client(Client&& other) noexcept;
  Client& operator=(Client&& other) noexcept;
  /// Waits until all asynchronous calls have ended.
  ~Client();

  // For volumes of plain values.
  [[nodiscard]] Result<Got> get(const std::string& key, Options options = {});
  [[nodiscard]] Result<Written> put(const std::string& key, std::string value, const Context& replaces,
                                    Options options = {});
  /// Removes a counter or a set too, with Context::all(). An absent key is no error.
  [[nodiscard]] Result<Written> remove(const std::string& key, const Context& removes, Options options = {});
  // For volumes of counters. An absent counter is 0.
  [[nodiscard]] Result<Count> count(const std::string& key, Options options = {});
  [[nodiscard]] Result<Written> add(const std::string& key, std::int64_t amount, Options options = {});
  // For volumes of sets. An absent set is empty.
  [[nodiscard]] Result<Members> members(const std::string& key, Options options = {});
  [[nodiscard]] Result<Written> insert(const std::string& key, std::string member, Options options = {});
  [[nodiscard]] Result<Written> erase(const std::string& key, std::string member, Options options = {});

  // The same calls, which return at once. Up to 128 are under way, in any order; more wait in memory.
  void get_async(const std::string& key, Done<Got> done, Options options = {});
  void put_async(const std::string& key, std::string value, const Context& replaces, Done<Written> done,
                 Options options = {});
  void remove_async(const std::string& key, const Context& removes, Done<Written> done, Options options = {});
  void count_async(const std::string& key, Done<Count> done, Options options = {});
  void add_async(const std::string& key, std::int64_t amount, Done<Written> done, Options options = {});
  void members_async(const std::string& key, Done<Members> done, Options options = {});
  void insert_async(const std::string& key, std::string member, Done<Written> done, Options options = {});
  void erase_async(const std::string& key, std::string member, Done<Written> done, Options options = {});

 private:
  class Impl;
  explicit Client(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace kinfs::kv
