#include "daemon/web/web.h"

#include <fmt/format.h>
#include <unistd.h>

#include <atomic>
#include <csignal>

#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/desktop/notices.h"
#include "daemon/cli/tree/file_copy.h"
#include "daemon/web/conflict_calls.h"
#include "daemon/web/downloads.h"
#include "daemon/web/file_calls.h"
#include "daemon/web/history_calls.h"
#include "daemon/web/host_calls.h"
#include "daemon/web/overview.h"
#include "daemon/web/page_files.h"
#include "daemon/web/restore_calls.h"
#include "daemon/web/snapshot_calls.h"
#include "storage/base/standard_streams.h"

namespace kinfs::daemon {
namespace {

struct PageCall {
  const char* path;
  bool changes;  // and so needs POST
  Result<Json> (*answer)(const ShownTree&, const WebRequest&);
};

constexpr PageCall kPageCalls[] = {{"api/conflicts", false, list_conflicts},
                                   {"api/conflict", false, show_conflict},
                                   {"api/history", false, browse_history},
                                   {"api/history-size", false, history_size},
                                   {"api/preview", false, preview_restore},
                                   {"api/files", false, list_files},
                                   {"api/copies", false, count_shown_files},
                                   {"api/removed", false, list_removed},
                                   {"api/snapshots", false, list_shown_snapshots},
                                   {"api/snapshot", true, change_snapshot},
                                   {"api/evict", true, evict_path},
                                   {"api/settle", true, settle_conflict},
                                   {"api/merge", true, save_merge},
                                   {"api/restore", true, restore_in_place},
                                   {"api/copy", true, restore_as_copy},
                                   {"api/invite", true, invite_host},
                                   {"api/pause", true, pause_host},
                                   {"api/dismiss", true, dismiss_shown_alarms},
                                   {"api/pin", true, pin_path}};

int http_status_of(Errc code) {
  if (code == Errc::kInvalid) return 400;
  if (code == Errc::kNotFound) return 404;
  return exit_code_of(code) == kExitRefused ? 409 : 503;
}

WebReply json_reply(Result<Json> result) {
  const int status = result ? 200 : http_status_of(result.error().code);
  const Json body = result ? std::move(*result) : Json{{"error", result.error().text}};
  return {status, "application/json", body.dump(-1, ' ', false, Json::error_handler_t::replace)};
}

const char* page_file_type(std::string_view name) {
  if (name.ends_with(".js")) return "text/javascript; charset=utf-8";
  if (name.ends_with(".css")) return "text/css; charset=utf-8";
  return name.ends_with(".svg") ? "image/svg+xml" : "text/html; charset=utf-8";
}

// For the signal handler.
std::atomic<int> g_changes_under_way{0};
std::atomic<bool> g_is_page_ending{false};

void end_page(int /*signal*/) {
  if (g_is_page_ending.exchange(true) || g_changes_under_way == 0) ::_exit(kExitDone);
  constexpr std::string_view kWords =
      "kinfs: finishing a change of files first; a second Ctrl-C may leave it half done\n";
  (void)!::write(STDERR_FILENO, kWords.data(), kWords.size());
}

/// Holds end_page() back while it lives.
struct ChangeUnderWay {
  ChangeUnderWay() { ++g_changes_under_way; }
  ~ChangeUnderWay() {
    if (--g_changes_under_way == 0 && g_is_page_ending) ::_exit(kExitDone);
  }
};

WebReply route(const ShownTree& first, PageOverview& overview, const WebRequest& request) {
  const auto trees = request["volume"].empty() ? std::vector{first} : with_other_volumes(first);
  const auto named = std::ranges::find(trees, request["volume"], &ShownTree::volume);
  if (named == trees.end())
    return json_reply(fail(Errc::kNotFound, "this page shows no volume " + printable(request["volume"])));
  const auto& tree = *named;
  std::optional<ChangeUnderWay> change;
  if (request.is_post) change.emplace();
  const auto reply_with = [&tree](Result<Json> result) {
    return json_reply(std::move(result).map_error(
        [&tree](Error error) { return with_stopped_daemon(std::move(error), socket_of(tree)); }));
  };
  for (const auto& call : kPageCalls) {
    if (request.path == call.path && request.is_post == call.changes) return reply_with(call.answer(tree, request));
  }
  if (request.path == "api/overview") return reply_with(overview.now());
  if (request.path == "api/file") {
    auto reply = download_file(tree, request);
    return reply ? std::move(*reply) : reply_with(pass(std::move(reply)));
  }
  const auto content = page_file(request.path.empty() ? "index.html" : request.path);
  if (content.empty()) return json_reply(fail(Errc::kNotFound, "there is no such page"));
  return {200, page_file_type(request.path), std::string(content)};
}

Result<ShownTree> tree_to_show(const WebOptions& options, const std::string& socket_option) {
  const bool has_all_shares = options.covers_shares && options.path.empty();
  auto given = options.path.empty() ? usual_mount(socket_option) : options.path;
  for (const auto& one : has_all_shares ? instances() : std::vector<Instance>()) {
    if (given && ::access(given->c_str(), R_OK) == 0) break;
    (void)choose_instance(one.name, "", InstanceBy::kAnyName);  // it has a good name
    given = usual_mount("");
  }
  if (!given) return fail(Errc::kUnavailable, "no mount of kinfs was found; mount it, or name one: kinfs web PATH");
  if (auto folder = OpenPath::folder(*given); !folder) return pass(std::move(folder));
  std::error_code error;
  ShownTree tree{std::filesystem::canonical(*given, error), "", has_all_shares};
  if (!error && mount_above(tree.top)) return tree;
  return fail(Errc::kRefused, printable(*given) + " is not in a mount of kinfs; name a folder in one");
}

Result<void> open_in_browser(const std::string& link) {
  const auto opener = find_in_path("xdg-open", variable_or("PATH", "/usr/bin"));
  if (!opener) return fail(Errc::kRefused, "--open needs the program xdg-open; install it: apt install xdg-utils");
  return start_program({*opener, link}, "/dev/null").map([](const ProcessId&) {});
}

Result<void> serve_page(const WebOptions& options, const std::string& socket_option) {
  constexpr unsigned kUnseenS = 3600;
  auto tree = tree_to_show(options, socket_option);
  if (!tree) return pass(std::move(tree));
  use_own_unfinished_name();
  // The working directory would keep the mount busy.
  if (::chdir("/") != 0) return failure_at("enter", "/");
  for (const int signal : {SIGINT, SIGTERM, SIGALRM}) std::signal(signal, end_page);
  std::optional<PageOverview> overview;
  Result<void> opened;
  const auto on_ready = [&](const std::string& link) {
    overview.emplace(*tree);
    complain(
        fmt::format("open this link to see {}. The page acts with your rights. Ctrl-C ends it.", printable(tree->top)));
    fmt::print("{}\n", link);
    if (options.opens) ::alarm(kUnseenS), opened = open_in_browser(link);
    return flush_output() == 0 && opened.has_value();
  };
  const auto handler = [&](const WebRequest& request) {
    if (options.opens) ::alarm(kUnseenS);
    return route(*tree, *overview, request);
  };
  return serve_http(options.port, handler, on_ready).and_then([&opened] { return opened; });
}

}  // namespace

int web(const WebOptions& options, const std::string& socket_option) {
  const auto served = serve_page(options, socket_option);
  if (served) return kExitDone;
  // The menu of applications gives it no terminal.
  if (options.opens && ::isatty(STDERR_FILENO) == 0) {
    (void)DesktopNotices::connect().and_then(
        [&](DesktopNotices desktop) { return desktop.show("kinfs cannot open its page", served.error().text); });
  }
  return give_up(served.error());
}

}  // namespace kinfs::daemon
