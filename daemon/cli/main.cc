// kinfs: the command line. This file and host_commands.h define the commands and their options, and call one function
// for each command.
#include <fmt/format.h>
#include <signal.h>

#include <CLI/CLI.hpp>
#include <cstring>
#include <functional>
#include <string>

#include "daemon/base/usage.h"
#include "daemon/cli/backup/all_shares.h"
#include "daemon/cli/backup/restore_shares.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/desktop/sleep_hook.h"
#include "daemon/cli/help/definitions.h"
#include "daemon/cli/host_commands.h"
#include "daemon/cli/setup/pasted_code.h"
#include "daemon/cli/words.h"
#include "storage/base/standard_streams.h"

namespace kinfs::daemon {
namespace {

/// Returns a command that runs in each share, unless the user has named one.
Run in_shares(const Words& w, Run one) {
  return [&w, one = std::move(one)] { return w.covers_shares ? in_each_instance(one) : one(); };
}

void add_kv(CLI::App& app, Words& w, Run& run) {
  const auto common = [&w](CLI::App* c) {
    c->add_option("KEY", w.kv.key, "the key")->required();
    c->add_option("--volume", w.kv.volume, "a volume for keys (default: kv)");
    c->add_option("--r", w.kv.r, "how many hosts must answer a read; must be the volume's own number")
        ->transform(whole_number(1, kMaxReplicas));
    c->add_option("--w", w.kv.w, "how many hosts must confirm a write; must be the volume's own number")
        ->transform(whole_number(1, kMaxReplicas));
  };
  const auto writes = [&w](CLI::App* c) {
    auto* context =
        c->add_option("--context", w.kv.context, "replace the versions that `get --json` showed with this context");
    c->add_flag("--all", w.kv.all, "replace every version, not only the one that `get` prints")->excludes(context);
  };
  auto* get = app.add_subcommand("get", "print the value of a key; exit 1 when it is absent or has siblings");
  common(get);
  get->add_flag("--all", w.kv.all, "print every concurrent version");
  get->add_flag("--json", w.kv.json, "one object a line: key, key_base64, value (base64), host, time, event, context");
  get->callback([&] { run = [&] { return kv_get(w.kv); }; });
  auto* put = app.add_subcommand("put", "store a value under a key");
  common(put);
  // CLI11 would take an empty word for no value.
  put->add_option_function<std::string>(
      "VALUE", [&w](const std::string& value) { w.kv.value = value; }, "the value; without it, standard input");
  writes(put);
  put->add_flag("--if-unchanged", w.kv.if_unchanged,
                "exit 1 if others have changed the key since that `get --json`; without --context: if it exists");
  put->callback([&] { run = [&] { return kv_put(w.kv); }; });
  auto* del = app.add_subcommand("del", "remove a key; exit 1 when it is absent");
  common(del);
  writes(del);
  del->callback([&] { run = [&] { return kv_del(w.kv); }; });
  auto* keys = app.add_subcommand("keys", "list the keys of a volume");
  keys->add_option("PREFIX", w.kv.key, "only the keys that begin with this");
  keys->add_option("--volume", w.kv.volume, "a volume for keys (default: kv)");
  keys->add_flag("--json", w.kv.json, "one object a line: key, key_base64");
  keys->callback([&] { run = [&] { return kv_keys(w.kv); }; });
}

void add_tokens(CLI::App& app, Words& w, Run& run) {
  auto* token = app.add_subcommand("token", "create, list and revoke the tokens with which programs use keys");
  token->require_subcommand(1);
  auto* create = token->add_subcommand("create", "print a new token, which is valid on all hosts");
  create->add_option("NAME", w.token.name, "a name for it in the list");
  create->add_option("--volume", w.token.volumes, "a volume for keys that it opens; may be repeated")
      ->required()
      ->allow_extra_args(false)
      ->delimiter(',');
  create->add_flag("--read-only", w.token.read_only, "it changes nothing");
  create->add_flag("--json", w.token.json, "print one JSON object: id, name, volumes, read_only, token");
  create->callback([&] { run = [&] { return token_create(w.socket, w.token); }; });
  auto* list = token->add_subcommand("list", "all valid tokens, without their secrets");
  list->add_flag("--json", w.token.json, "one object a line: id, name, volumes, read_only, created, host");
  list->callback([&] { run = [&] { return token_list(w.socket, w.token); }; });
  auto* revoke = token->add_subcommand("revoke", "end a token; exit 1 when there is no such token");
  revoke->add_option("TOKEN", w.token.name, "its id or name, or the token itself")->required()->check(is_word);
  revoke->callback([&] { run = [&] { return token_revoke(w.socket, w.token); }; });
}

void add_volumes(CLI::App& app, Words& w, Run& run) {
  auto* volume = app.add_subcommand("volume", "list, create, change and remove volumes");
  volume->require_subcommand(1);
  auto* list = volume->add_subcommand("list", "all volumes");
  list->add_flag("--json", w.volume.json, "one object a line: name, kind, values, created");
  list->callback([&] { run = [&] { return volume_list(w.volume); }; });
  const auto change = [&](const char* name, const char* words) {
    auto* c = volume->add_subcommand(name, words);
    c->add_option(std::string_view(name) == "create" ? "NAME" : "VOLUME", w.volume.name, "the volume")->required();
    return c;
  };
  const auto policy = [&](CLI::App* c) {
    return c
        ->add_option("--policy", w.volume.policy,
                     "after concurrent writes, siblings keeps both values, and lww the later one")
        ->check(CLI::IsMember({"siblings", "lww"}));
  };
  auto* create = change("create", "make a volume for keys, or for files; on any host, also one that is cut off");
  auto* of_values = policy(create);
  create->add_option("--type", w.volume.type, "for counters, or sets, instead of plain values")
      ->check(CLI::IsMember({"counter", "set"}))
      ->excludes(of_values);
  create->add_flag("--files", w.volume.files, "another shared directory, for `kinfs mount NAME DIR`")
      ->excludes("--policy", "--type");
  create->callback([&] { run = [&] { return volume_create(w.volume); }; });
  auto* set = change("set", "change the policy of a volume of plain values");
  policy(set)->required();
  set->callback([&] { run = [&] { return volume_set(w.volume); }; });
  auto* remove = change("remove", "remove an empty volume from all hosts, so that its name is free");
  remove->add_flag("--force", w.volume.force, "even if it may have keys; they stay stored, and return with the volume");
  remove->callback([&] { run = [&] { return volume_remove(w.volume); }; });
}

void add_typed(CLI::App& app, Words& w, Run& run) {
  const auto verb = [&](CLI::App* of, const char* name, const char* words, int (*command)(const TypedOptions&)) {
    auto* c = of->add_subcommand(name, words);
    c->add_option("KEY", w.typed.key, "the key")->required();
    c->add_option("--volume", w.typed.volume, "a volume of that type (default: counters or sets)");
    c->callback([&w, &run, command] { run = [&w, command] { return command(w.typed); }; });
    return c;
  };
  auto* counter = app.add_subcommand("counter", "read and change counters, also while hosts are cut off");
  counter->require_subcommand(1);
  auto* add = verb(counter, "add", "add to a counter", counter_add);
  add->add_option("N", w.typed.amount, "the amount to add (default: 1)")
      ->transform(whole_number(INT64_MIN, INT64_MAX).description(""));
  add->add_option("--event", w.typed.event, "repeat the failed addition that printed this id; it counts once");
  verb(counter, "get", "print its value", counter_get)->add_flag("--json", w.typed.json, "print one JSON object");
  verb(counter, "del", "remove it; exit 1 when it is absent", counter_del);
  auto* set = app.add_subcommand("set", "read and change sets, also while hosts are cut off");
  set->require_subcommand(1);
  const auto member = [&w](CLI::App* c) { c->add_option("MEMBER", w.typed.member, "any bytes")->required(); };
  member(verb(set, "add", "put a member into a set", set_add));
  member(verb(set, "remove", "take a member out; exit 1 when it is not in the set", set_remove));
  verb(set, "list", "print its members, one a line", set_list)->add_flag("--json", w.typed.json, "one object a line");
  verb(set, "del", "remove it; exit 1 when it is absent", set_del);
}

void add_views(CLI::App& app, Words& w, Run& run) {
  auto* s = app.add_subcommand("status", "say whether your work is safe; exit 1 when something needs attention");
  s->add_flag("-v,--verbose", w.status.verbose, "also show addresses, counters, the disk and the traffic");
  s->add_flag("--json", w.status.json, "print one JSON object");
  s->add_flag("-w,--watch", w.status.watch, "show it anew every two seconds, with rates, until Ctrl-C");
  s->add_flag("--dismiss-alarms", w.status.dismisses_alarms, "stop telling you of the mass changes so far");
  s->add_flag("--dismiss-forks", w.status.dismisses_forks, "stop naming the forked files that you have checked");
  s->add_flag("--dismiss-clones", w.status.dismisses_clones, "one of two machines with the same key is gone for good");
  s->callback([&] { run = [&] { return status(w.status, LocalSurprises()); }; });
  auto* r = app.add_subcommand("ring", "show how the data is spread over the hosts");
  r->add_option("--key", w.ring.key, "also show the hosts that store this key");
  r->add_option("--volume", w.ring.volume, "the key's volume (default: kv)");
  r->add_flag("--json", w.ring.json, "print one JSON object");
  r->callback([&] { run = [&] { return ring(w.ring); }; });
  auto* brings = app.add_subcommand("sync", "wait until this host and the others are in sync");
  brings->add_option("PATH", w.sync.path, "any path in a mount; needed only if there are several");
  brings->callback([&] { run = in_shares(w, [&] { return sync(w.sync); }); });
  auto* scrubs =
      app.add_subcommand("scrub", "check this host's data, and repair it; exit 1 when something was damaged");
  scrubs->callback([&] { run = [&] { return scrub(w.scrub); }; });
  auto* count = app.add_subcommand("copies", "count the copies of files; exit 1 when files are at risk");
  count->add_option("PATH", w.walk.path, "a file or folder in a mount; without it, all volumes");
  count->add_option("--without", w.copies.without, "say what the loss of this host would cost; may be repeated")
      ->type_name("HOST")
      ->allow_extra_args(false);
  count->add_flag("--all", w.copies.all, "name each file, not only those at risk");
  count->add_flag("--json", w.walk.json, "print one JSON object");
  count->callback([&] { run = [&] { return copies(w.walk, w.copies); }; });
}

void add_conflicts(CLI::App& app, Words& w, Run& run) {
  // An empty word, as from an unset variable, must not choose another version.
  auto* c =
      app.add_subcommand("conflicts", "list the files that have more than one version; exit 1 when there are any");
  c->add_option("PATH", w.walk.path, "a file or folder in a mount; without it, all volumes");
  c->add_flag(
      "--json", w.walk.json,
      "one object a line: path, full_path, volume, plain, kind, stamp, siblings[{name, host, time, type, size}]");
  c->callback([&] { run = in_shares(w, [&] { return conflicts(w.walk); }); });
  auto* d = app.add_subcommand("diff", "show how the versions of a conflict differ; exit 1 when there is one");
  d->add_option("PATH", w.diff.path, "a file or folder in a mount")->required()->check(is_word);
  d->add_flag("--base", w.diff.base, "show what each version has changed since the common ancestor");
  d->callback([&] { run = [&] { return diff(w.diff); }; });
  auto* m = app.add_subcommand("merge", "merge the versions of a file; exit 1 when the conflict stays");
  m->add_option("PATH", w.merge.paths, "files or folders in a mount")->required()->check(is_word);
  m->add_option("--tool", w.merge.tool,
                "for overlaps and other files than texts: meld, kdiff3, vimdiff, code, a command")
      ->check(is_word);
  m->add_flag("--no-edit", w.merge.no_edit, "leave files with overlaps as they are")->excludes("--tool");
  m->add_flag("--auto", w.merge.automatic, "from now on, merge below this folder whenever nothing overlaps")
      ->excludes("--tool", "--no-edit");
  const auto* if_unchanged = "only if the conflict still has this stamp of `conflicts --json`";
  m->add_option("--if-unchanged", w.merge.stamp, if_unchanged)->check(is_word)->excludes("--auto");
  m->add_flag("--undo", w.merge.undo, "stop merging automatically")->needs("--auto");
  m->callback([&] { run = [&] { return merge_files(w.merge); }; });
  auto* r = app.add_subcommand("resolve", "keep one version of a conflict; the others go to the history");
  r->add_option("PATH", w.resolve.paths, "files or folders in a mount")->check(is_word);
  r->add_flag("--newest")->description("keep the version that was saved last");
  r->add_option("--host", w.resolve.host, "keep the version of this host")->check(is_word)->excludes("--newest");
  r->add_option("--keep", w.resolve.keep, "keep the version with this name or path")
      ->check(is_word)
      ->excludes("--newest", "--host");
  r->add_flag("--both", w.resolve.both, "keep all versions, each sibling as a file such as 'plan (laptop).txt'")
      ->excludes("--newest", "--host", "--keep");
  r->add_option("--if-unchanged", w.resolve.stamp, if_unchanged)->check(is_word);
  r->add_flag("-r,--recursive", w.resolve.recursive, "all conflicts below a folder");
  r->add_flag("-n,--dry-run", w.resolve.dry_run, "print what would happen, and change nothing");
  r->callback([&w, &run, r] {
    if (r->count("--newest") + r->count("--host") + r->count("--keep") + r->count("--both") == 0) {
      throw CLI::ValidationError("say which version stays: --newest, --host HOST or --keep NAME; or --both");
    }
    if (w.resolve.paths.empty() && w.resolve.keep.empty()) throw CLI::ValidationError("PATH is required");
    run = [&] { return resolve(w.resolve); };
  });
}

void add_history(CLI::App& app, Words& w, Run& run) {
  auto* h = app.add_subcommand("history", "show the size of this host's history, or set its limits");
  h->add_option("PATH", w.history.path, "any path in a mount; needed only if there are several");
  h->add_option("--days", w.history.limits.days,
                "keep versions for so many days; 0 turns the history off and empties it")
      ->check(CLI::Range(std::int64_t{0}, kinfs::fs::kMostHistoryDays));
  const auto size_or_none = [](std::string& word) {
    if (word != "none") return CLI::Range(std::int64_t{0}, kinfs::fs::kMostHistoryMib)(word);
    word = std::to_string(kinfs::fs::HistoryLimits::kNoLimit);
    return std::string();
  };
  h->add_option("--room-mib", w.history.limits.room_mib, "use at most so many MiB of the disk; none: no limit")
      ->transform(CLI::Validator(size_or_none, ""));
  h->add_flag("--allow-overwrites", w.history.allows_overwrites,
              "for a day, let the earlier versions of overwritten files give their space to new ones, on all hosts");
  h->add_flag("--json", w.history.json,
              "one object: days, room_bytes, limit_bytes, bytes, versions, oldest, complete_since");
  h->callback([&] { run = [&] { return history(w.history, w.socket); }; });
  auto* l = app.add_subcommand("log", "list the versions of a file, the newest first");
  l->add_option("PATH", w.history.path, "a file or folder in a mount; it may have been removed")
      ->required()
      ->check(is_word);
  l->add_flag("--all", w.history.lists_all, "also the states of files that were being written, and editors' own files");
  l->add_flag("--json", w.history.json,
              "one object a line: path, name, time, host, size, state, unfinished, until, copy");
  l->callback([&] { run = [&] { return log_versions(w.history); }; });
  auto* r = app.add_subcommand("restore", "bring back a removed file or folder, or an earlier state");
  r->add_option("PATH", w.restore.path, "a file or folder in a mount")->required()->check(is_word);
  r->add_option("--at", w.restore.at, "a snapshot, or a time such as 2h, '2 hours ago' or 'yesterday 18:00'")
      ->check(is_word);
  r->add_option("--since", w.restore.since, "bring back all that was removed since this time, and replace nothing")
      ->check(is_word)
      ->excludes("--at");
  r->add_option("--to", w.restore.to, "put it at this path instead")->check(is_word);
  r->add_flag("--exact", w.restore.is_exact, "also remove the names that came later; the history keeps them")
      ->needs("--at")
      ->excludes("--to");
  r->add_option("--until", w.restore.until, "with --at or --since: leave the changes after this time")
      ->check(is_word)
      ->excludes("--to");
  r->add_option("--host", w.restore.host, "with --at or --since: leave the changes of other hosts")
      ->check(is_word)
      ->excludes("--to");
  r->add_flag("--dry-run", w.restore.dry_run, "print the plan, and change nothing");
  r->add_option("--if-unchanged", w.restore.stamp, "only if the plan still has this stamp of --dry-run");
  r->callback([&] { run = [&] { return restore(w.restore); }; });
  auto* f = app.add_subcommand("forget", "remove a file's earlier versions from the history of all hosts");
  f->add_option("PATH", w.history.path, "a file or folder in a mount; it may have been removed")
      ->required()
      ->check(is_word);
  f->callback([&] { run = [&] { return forget(w.history); }; });
}

void add_snapshots(CLI::App& app, Words& w, Run& run) {
  auto* s = app.add_subcommand("snapshot", "keep the state of a folder under a name, until you remove it");
  s->require_subcommand(1);
  const auto add = [&](const char* name, const char* words, const char* folder, auto command) {
    auto* c = s->add_subcommand(name, words);
    if (command != list_snapshots) c->add_option("NAME", w.snapshot.name, "the snapshot")->required()->check(is_word);
    c->add_option("DIR", w.snapshot.path, folder)->check(is_word);
    return c->callback([&, command] { run = [&, command] { return command(w.snapshot, w.socket); }; });
  };
  const char* any = "any folder in a mount; needed only if there are several";
  add("create", "make a snapshot", "a folder in a mount; without it, the whole mount", create_snapshot);
  add("list", "all snapshots", any, list_snapshots)
      ->add_flag("--json", w.snapshot.json, "one object a line: name, time, host, path, files, bytes, complete");
  add("remove", "remove a snapshot from all hosts", any, remove_snapshot);
}

void add_pins(CLI::App& app, Words& w, Run& run) {
  auto* p = app.add_subcommand("pin", "fetch a file or folder to this roaming host, and keep it here");
  p->add_option("PATH", w.pin.path, "a file or folder in a mount");
  auto* list = p->add_flag("--list", w.pin.list, "print the pinned paths instead");
  p->add_flag("--json", w.pin.json, "one object a line: path, found")->needs(list);
  p->callback([&] { run = [&] { return pin(w.pin); }; });
  auto* e =
      app.add_subcommand("evict", "free the room of a file or folder here; its large files come when they are read");
  e->add_option("PATH", w.pin.path, "a file or folder in a mount of a roaming host");
  e->add_flag("--list", w.pin.list, "print the evicted paths instead");
  e->add_flag("--json", w.pin.json, "print path, still_here, one_copy; with --list, one object a line: path, found");
  e->callback([&] { run = [&] { return evict(w.pin); }; });
  auto* u = app.add_subcommand("unpin",
                               "end a pin or an eviction, so that the room decides again; exit 1 when there is none");
  u->add_option("PATH", w.pin.path, "as `kinfs pin --list` or `kinfs evict --list` prints it")->required();
  u->callback([&] { run = [&] { return unpin(w.pin); }; });
  auto* a = app.add_subcommand("accept", "share changes of a stolen host that stay on this one");
  a->add_option("PATH", w.walk.path, "a file or folder in a mount")->check(is_word);
  a->add_flag("-r,--recursive", w.accept.recursive, "also all changes below a folder");
  a->add_flag("--all", w.accept.all, "all changes, also those without a path");
  a->add_flag("-n,--dry-run", w.accept.dry_run, "print the paths, and change nothing");
  a->callback([&] { run = [&] { return accept_changes(w.walk, w.accept); }; });
  auto* n = app.add_subcommand("not-here", "list the large files that this host lacks; exit 1 when there are any");
  n->add_option("PATH", w.walk.path, "a file or folder in a mount; without it, all volumes");
  n->add_flag("--json", w.walk.json, "one object a line: path, size");
  n->callback([&] { run = in_shares(w, [&] { return not_here(w.walk); }); });
}

void add_traffic(CLI::App& app, Words& w, Run& run) {
  // CLI11 would take an empty word for none at all.
  auto* p = app.add_subcommand("pause", "stop exchanging changes with the other hosts, as on a metered line");
  p->add_option("--for", w.traffic.duration, "resume after this time, such as 30min or 2h")->check(is_word);
  p->callback([&] { run = in_shares(w, [&] { return pause_traffic(w.socket, w.traffic); }); });
  app.add_subcommand("resume", "end a pause")->callback([&] {
    run = in_shares(w, [&] { return resume_traffic(w.socket); });
  });
  auto* l = app.add_subcommand("limit", "show or set how fast this host may send and receive");
  l->add_option("RATE", w.traffic.both, "for each direction: 500k or 2M (bytes a second), 8Mbit, or none")
      ->check(is_word);
  l->add_option("--send", w.traffic.send, "the rate for sending alone")->check(is_word)->excludes("RATE");
  l->add_option("--receive", w.traffic.receive, "the rate for receiving alone")->check(is_word)->excludes("RATE");
  l->callback([&] { run = [&] { return limit_traffic(w.socket, w.traffic); }; });
}

void add_local(CLI::App& app, Words& w, Run& run) {
  auto* l = app.add_subcommand("local", "keep a folder's files on each host apart, and never send them");
  l->add_option("DIR", w.local.path, "a folder in a mount");
  l->add_option("--name", w.local.names, "each new folder with this name or pattern below DIR; may be repeated")
      ->allow_extra_args(false);
  l->add_option("--from", w.local.from, "take the patterns of this .gitignore or .stignore, for DIR or its own folder")
      ->check(is_word)
      ->excludes("--name");
  l->add_flag("--undo", w.local.undo, "share the folder again; with --name or --from, withdraw these rules");
  l->add_option("--host", w.local.host, "with --undo and --name: withdraw a pattern of this other host")
      ->needs("--undo", "--name");
  auto* list = l->add_flag("--list", w.local.list, "print the local folders and the rules")
                   ->excludes("--name", "--from", "--undo");
  l->add_flag("--json", w.local.json, "one object a line: path, kind, and hosts, name or pattern")->needs(list);
  l->callback([&] { run = [&] { return local(w.local); }; });
}

void add_per_host(CLI::App& app, Words& w, Run& run) {
  auto* c = app.add_subcommand("per-host", "let each host have its own version of a file, such as .env");
  c->add_option("PATH", w.per_host.path, "a file in a mount; with --name or --list, a folder")->check(is_word);
  c->add_option("--name", w.per_host.names, "each file with this name or pattern below PATH; may be repeated")
      ->allow_extra_args(false);
  c->add_flag("--undo", w.per_host.undo, "end the rule; versions that differ become siblings");
  auto* list = c->add_flag("--list", w.per_host.list, "print the rules and the files")->excludes("--name", "--undo");
  c->add_flag("--json", w.per_host.json, "one object a line: path, kind, and pattern or hosts")->needs(list);
  c->callback([&] { run = [&] { return per_host(w.per_host); }; });
}

void add_web(CLI::App& app, Words& w, Run& run) {
  auto* c = app.add_subcommand("web", "show hosts, conflicts and history in a browser; prints a link");
  c->add_option("PATH", w.web.path, "a folder in a mount (the whole mount)")->check(is_word);
  c->add_option("--port", w.web.port, "the port on 127.0.0.1 (any free one)")->transform(whole_number(1, UINT16_MAX));
  c->add_flag("--open", w.web.opens, "open the link in the browser, and end an hour after the page was last seen");
  c->callback([&] { run = [&] { return web(w.web, w.socket); }; });
  auto* n = app.add_subcommand("notify", "show a notice on the desktop for each new conflict or other trouble");
  n->add_option("--every", w.notify.every_s, "look after so many seconds (default: 60)")
      ->transform(whole_number(1, 86'400));
  n->callback([&] { run = [&] { return notify_desktop(w.notify); }; });
}

void add_backup(CLI::App& app, Words& w, Run& run) {
  auto* b = app.add_subcommand("backup", "save all shared directories with restic; exit 1 when a file is missing");
  b->add_option("REPOSITORY", w.backup.repository, "a folder, sftp:USER@HOST:/PATH or s3:URL (default: the daily ones)")
      ->check(is_word);
  b->add_flag("--daily", w.backup.is_daily,
              "repeat it each day, and let the status ask for attention if it is overdue");
  b->add_option("--password-file", w.backup.password_file, "the repository's password (default: one that kinfs makes)")
      ->check(is_word);
  b->add_flag("--new", w.backup.is_new, "make the repository anew, since the earlier one is gone for good");
  b->add_flag(kScheduledOption, w.backup.is_scheduled)->group("");
  b->add_flag_callback(
      "--thin", [&] { w.backup.thins = true; }, "let the daily backup check itself, and thin old ones");
  b->add_flag_callback(
       "--no-thin", [&] { w.backup.thins = false; }, "let it keep all, and check nothing")
      ->excludes("--thin");
  b->add_flag("--restore", w.backup.restores, "bring all shares back on a new machine, from the last good backup")
      ->excludes("--daily", "--new", "--thin", "--no-thin");
  b->add_option("--from", w.backup.snapshot, "the backup with this id, instead of the last one")
      ->check(is_word)
      ->needs("--restore");
  b->add_flag("--keep-numbers", w.backup.keeps_numbers, "restore owners by their numbers, not by their login names")
      ->needs("--restore");
  b->add_flag("--stop", w.backup.stops, "end the daily backups, or only that to REPOSITORY")
      ->excludes("--daily", "--password-file", "--new", "--thin", "--no-thin", "--restore");
  b->add_flag("--confirm", w.backup.confirms, "show that you have a copy of the password that kinfs has made")
      ->excludes("REPOSITORY", "--daily", "--password-file", "--new", "--stop", "--thin", "--no-thin", "--restore");
  b->add_option("--host", w.backup.host, "that of this other host")->check(is_word)->needs("--stop");
  b->callback([&] {
    w.backup.names_share = !w.instance.empty() || !variable_or(kInstanceVariable).empty();
    run = [&] {
      if (w.backup.restores && !w.backup.repository.empty()) return restore_shares(w.backup, w.socket);
      return w.covers_shares ? backup_all_shares(w.backup) : backup(w.backup, w.socket);
    };
  });
}

void add_watch(CLI::App& app, Words& w, Run& run) {
  auto* c = app.add_subcommand("watch", "print changes as they come, from this host and from all others");
  c->add_option_function<std::string>(
      "PATH", [&w](const std::string& path) { w.watch.path = path; },
      "a file or folder in a mount (default: the whole mount)");
  c->add_flag("--conflicts", w.watch.conflicts, "only new conflicts");
  c->add_option_function<std::string>(
      "--exec", [&w](const std::string& command) { w.watch.command = command; },
      "a shell command to run for each; it gets $KINFS_EVENT, and the path as $KINFS_PATH and $1");
  c->add_flag("--json", w.watch.json, "one object a line: event, path, time, from or sibling");
  c->callback([&] { run = [&] { return watch(w.watch); }; });
}

void add_mounts(CLI::App& app, Words& w, Run& run) {
  auto* m = app.add_subcommand("mount", "mount a shared directory");
  m->add_option("VOLUME", w.mount.volume, "home, or one from `kinfs volume create --files`")->required();
  m->add_option("DIR", w.mount.directory, "where")->required();
  m->add_option("-o", w.mount.options, "options of mount.kinfs, NAME=VALUE,…")->allow_extra_args(false);
  m->add_flag("--keep", w.mount.keeps, "make DIR, and mount at each boot or login, or print the line for fstab");
  m->add_flag(kIsDueOption, w.mount.only_asks)->group("");
  w.mount.importer = import_early_files;
  const auto* imports = add_import(m, w, [] {});
  m->callback([&w, &run, imports] {
    run = [&w, imports] { return imports->count() != 0 ? mount_and_import(w.mount, w.importer) : mount(w.mount); };
  });
  auto* u = app.add_subcommand("umount", "unmount, and wait until the cluster has all changes");
  u->add_option("DIR", w.umount.directory, "the mounted folder")->required();
  u->add_flag("--keep", w.umount.keeps, "expect the mount again after the next boot");
  u->callback([&] { run = [&] { return umount(w.umount, w.socket); }; });
  auto* e = app.add_subcommand("eject", "replace a mount by plain files; the cluster keeps its own");
  e->add_option("DIR", w.eject.directory, "the mounted folder")->required();
  e->add_option("--to", w.eject.to, "put the files into this new folder, such as one on another disk")
      ->type_name("DIR")
      ->check(is_word);
  e->add_flag("--force", w.eject.force, "go on without the files that cannot be copied");
  e->add_flag("--suid", w.eject.suid, "also copy devices, and programs with set-ID bits or capabilities");
  e->callback([&] { run = [&] { return eject(w.eject); }; });
}

void add_lab(CLI::App& app, Words& w, Run& run) {
  auto* lab = app.add_subcommand("lab", "try kinfs out with several hosts on this one machine");
  lab->require_subcommand(1);
  const auto verb = [&](const char* name, const char* words, bool needs_directory = true) {
    auto* c = lab->add_subcommand(name, words);
    c->add_option("DIR", w.lab, "the lab's folder; host N is mounted at DIR/N")->required(needs_directory);
    return c;
  };
  auto* up = verb("up", "start host1, host2, … and mount them at DIR/1, DIR/2, …");
  up->add_option("--nodes", w.nodes, "how many hosts (default: 3)")->transform(whole_number(1, kMaxLabHosts));
  up->add_flag("--roaming", w.roaming, "all hosts but the first roam");
  up->add_option("--metrics", w.metrics_port, "host1 serves metrics on this port of 127.0.0.1, host2 on the next, …")
      ->transform(whole_number(1, 65536 - kMaxLabHosts));
  up->add_option("--http", w.http_port, "host1 serves keys on this port of 127.0.0.1, host2 on the next, …")
      ->transform(whole_number(1, 65536 - kMaxLabHosts));
  up->callback([&] { run = [&] { return lab_up(w.lab, w.nodes, w.roaming, w.metrics_port, w.http_port); }; });
  auto* s = verb("status", "show the hosts of a lab, or all labs; exit 1 when one is dead or cut off", false);
  s->add_flag("--json", w.json, "one object a line");
  s->callback([&] { run = [&] { return lab_status(w.lab, w.json); }; });
  auto* cut = verb("cut", "drop all traffic between these hosts and all others, silently");
  cut->add_option("HOST", w.lab_hosts, "1, 2, … or host1, host2, …")->required();
  cut->callback([&] { run = [&] { return lab_cut(w.lab, w.lab_hosts); }; });
  auto* heal = verb("heal", "end all cuts");
  heal->callback([&] { run = [&] { return lab_heal(w.lab); }; });
  auto* kill = verb("kill", "kill a host's daemon and mount, as a crash would");
  kill->add_option("HOST", w.lab_host, "1, 2, … or host1, host2, …")->required();
  kill->add_flag("--daemon", w.daemon_only, "kill only the daemon");
  kill->callback([&] { run = [&] { return lab_kill(w.lab, w.lab_host, w.daemon_only); }; });
  auto* start = verb("start", "start a killed host again, and mount it");
  start->add_option("HOST", w.lab_host, "1, 2, … or host1, host2, …")->required();
  start->callback([&] { run = [&] { return lab_start(w.lab, w.lab_host); }; });
  auto* down = verb("down", "unmount and end all hosts, and delete all that the lab holds");
  down->callback([&] { run = [&] { return lab_down(w.lab); }; });
}

/// If the reader of the output has gone, the code is the one that a shell shows for SIGPIPE, unless the command failed.
int exit_code_after_output(int code) {
  const int error = flush_output();
  if (error == 0) return code;
  if (error == EPIPE) return code > kExitAttention ? code : 128 + SIGPIPE;
  complain(fmt::format("cannot write to standard output: {}", std::strerror(error)));
  return kExitInternal;
}

/// Returns an exit code.
int use_instance(const CLI::App& command, Words& w) {
  const auto is_among = [&](std::initializer_list<const char*> all) {
    return std::ranges::count(all, command.get_name()) != 0;
  };
  const bool makes_share = command.get_name() == "share" && command.got_subcommand("create");
  const bool changes_host =
      is_among({"leave", "remove-host", "reset", "replace-disk", "new-key", "upgrade"}) && !w.shut_out.is_theft;
  w.covers_shares = w.status.covers_shares = w.web.covers_shares = w.shut_out.has_no_share =
      means_all_instances(w.instance, w.socket) && !w.sync.path && !w.walk.path;
  auto how = changes_host ? InstanceBy::kKnownName : InstanceBy::kContext;
  if (is_among({"init", "join"}) || makes_share ||
      !(w.reset.config + w.disk.config + w.key.config + w.upgrade.config).empty())
    how = InstanceBy::kAnyName;
  if (const auto chosen = choose_instance(w.instance, w.socket, how); !chosen) return wrong_usage(chosen.error().text);
  // A path chooses its instance by itself.
  if (w.covers_shares && w.invite.path.empty() && is_among({"invite", "token", "limit", "people"}))
    say_which_instance(w.socket);
  return kExitDone;
}

int main_of(int argc, char** argv) {
  guard_standard_streams();
  CLI::App app("kinfs: one shared directory on many hosts that never says no.", "kinfs");
  app.footer(
      "Exit codes: 0 done, 1 needs attention or was not found, 2 usage, 3 not reachable, 4 refused, 5 internal.");
  app.set_version_flag("--version", "kinfs " KINFS_VERSION);
  app.require_subcommand(1);
  app.fallthrough();
  Words words;
  Run run;
  app.add_option("--socket", words.socket, "the daemon's socket (default: $KINFS_SOCKET, else that of this host)");
  app.add_option("--share", words.instance,
                 "which of this machine's shares (default: all, or else that of the working directory)")
      ->check(is_word);
  app.add_option("--instance", words.instance)->check(is_word)->group("");  // released units have it
  add_set_up(app, words, run);
  add_shares(app, words, run);
  add_leaving(app, words, run);
  add_recovery(app, words, run);
  add_nodes(app, words, run);
  add_kv(app, words, run);
  add_tokens(app, words, run);
  add_volumes(app, words, run);
  add_typed(app, words, run);
  add_views(app, words, run);
  add_conflicts(app, words, run);
  add_history(app, words, run);
  add_snapshots(app, words, run);
  add_backup(app, words, run);
  add_pins(app, words, run);
  add_traffic(app, words, run);
  add_local(app, words, run);
  add_per_host(app, words, run);
  add_mounts(app, words, run);
  add_watch(app, words, run);
  add_web(app, words, run);
  add_lab(app, words, run);
  add_help(app, run);
  if (argc > 1 && std::string_view(argv[1]) == "--complete") {
    return print_completions(outline_of(app), {argv + 2, argv + argc});
  }
  if (argc > 2 && argv[1] == kSleepHookOption) return sleep_hook(argv[2]);
  const auto typed = with_code_in_one_piece({argv + 1, argv + argc});
  try {
    app.parse(std::vector<std::string>(typed.rbegin(), typed.rend()));  // CLI11 takes them from the end
  } catch (const CLI::CallForHelp&) {
    return exit_code_after_output(help_as_parsed(app));
  } catch (const CLI::Success& e) {
    return app.exit(e);
  } catch (const CLI::ParseError& e) {
    fmt::print(stderr, "{}\nSee `kinfs help`, or `kinfs help COMMAND`.\n", usage_error(app, e, typed));
    return kExitUsage;
  }
  for (const auto* command : app.get_subcommands()) {
    if (const int code = use_instance(*command, words); code != kExitDone) return code;
  }
  words.kv.socket = words.status.socket = words.ring.socket = words.walk.socket = words.mount.socket =
      words.invite.socket = words.leave.socket = words.nodes_of.socket = words.scrub.socket = words.volume.socket =
          words.typed.socket = words.sync.socket = words.pin.socket = words.shut_out.socket = words.socket;
  return exit_code_after_output(run ? run() : kExitUsage);
}

}  // namespace
}  // namespace kinfs::daemon

int main(int argc, char** argv) {
  try {
    return kinfs::daemon::main_of(argc, argv);
  } catch (const std::exception& e) {
    fmt::print(stderr, "kinfs: internal error: {}\n", e.what());
    return kinfs::daemon::kExitInternal;
  }
}
