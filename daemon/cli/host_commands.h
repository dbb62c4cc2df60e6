// Defines the commands that make, change and remove hosts and shares.
#pragma once

#include <fmt/format.h>

#include <CLI/CLI.hpp>

#include "daemon/base/usage.h"
#include "daemon/cli/help/definitions.h"
#include "daemon/cli/words.h"
#include "fs/mount/id_map.h"

namespace kinfs::daemon {

/// Checks the options at once, so that a wrong one does not use an invitation up.
inline void take_id_options(const std::string& prefix, const std::vector<std::string>& values, SetUpOptions& to) {
  for (const auto& value : values) to.id_options.push_back(prefix + value);
  fs::IdMap ids;
  for (const auto& option : to.id_options) {
    if (const auto taken = ids.take_option(option); !taken) throw CLI::ValidationError(printable(taken.error().text));
  }
}

inline void add_id_options(CLI::App* command, SetUpOptions& to) {
  const auto add = [&](const char* flag, const char* prefix, const char* words) {
    const auto take = [prefix, &to](const std::vector<std::string>& values) { take_id_options(prefix, values, to); };
    command->add_option_function<std::vector<std::string>>(flag, take, words)
        ->allow_extra_args(false)
        ->delimiter(',')
        ->needs("--mount");
  };
  add("--uidmap", "uidmap=", "STORED:HERE: go by numbers, and swap these two in the mount; may be repeated");
  add("--gidmap", "gidmap=", "STORED:HERE: the same for groups");
  add("--uid", "uid=", "show all files as those of this user number");
  add("--gid", "gid=", "show all files as those of this group number");
  add("-o", "", "the same four as mount options: uidmap=STORED:HERE,…");
}

inline CLI::Option* add_import(CLI::App* command, Words& w, std::function<void()> chosen) {
  auto* flag =
      command->add_flag_callback("--import", std::move(chosen), "take in the files that the mount's folder has");
  command->add_flag("-y,--yes", w.importing.yes, "do not ask: keep all ignored folders local, and share ignored files")
      ->needs(flag);
  command->add_flag("--share-ignored", w.importing.shares_ignored, "share all that .gitignore and .stignore name")
      ->needs(flag);
  command->add_flag("--local-caches", w.importing.keeps_caches, "keep ignored caches local, and share all the rest")
      ->needs(flag)
      ->excludes("--share-ignored");
  command->add_flag("--move", w.importing.moves, "remove each original once its copy is safe; for a full disk")
      ->needs(flag);
  command->add_flag("--dry-run", w.importing.is_dry_run, "only check whether the import can work")->needs(flag);
  command
      ->add_flag("--cluster-owners", w.importing.takes_cluster_owners,
                 "let equal files get other owners, the cluster's")
      ->needs(flag);
  return flag;
}

inline void add_people_options(CLI::App* c, PeopleOptions& o, bool has_others) {
  auto* numbers =
      c->add_flag("--keep-numbers", o.keeps_numbers, "let files belong to user numbers, and not to login names");
  if (!has_others) return;
  c->add_option("--same-person", o.same_persons,
                "two logins of one person, on the other hosts and here; may be repeated")
      ->allow_extra_args(false)
      ->delimiter(',')
      ->excludes(numbers);
  c->add_option("--other-person", o.other_persons, "a login here that another person has on the other hosts")
      ->allow_extra_args(false)
      ->delimiter(',')
      ->excludes(numbers);
}

/// `kinfs share create` has all of these.
inline void add_new_host_options(CLI::App* c, SetUpOptions& o, bool has_others) {
  c->add_option("--name", o.name, "this host's name in the cluster (default: the host name)");
  c->add_option("--address", o.address, "HOST or HOST:PORT at which the others reach this host (default: detected)");
  c->add_flag("--user", o.user, "set up a host without root, which starts when you log in");
  c->add_option("--data-dir", o.data_dir, "store the data in this new or empty folder")->check(is_word);
  add_people_options(c, o.people, has_others);
}

inline void add_first_host_options(CLI::App* c, Words& w, Run& run, CLI::Option* directory) {
  add_import(c, w, [&w] { w.init.host.importer = &w.importer, w.importing.is_first = true; })->needs(directory);
  c->add_option("--owner", w.share.owner, "the login that gets the folder (default: the user of sudo)")
      ->check(is_word)
      ->excludes("--import", "--user");
  c->callback([&w, &run] {
    w.share.is_first_host = true;
    run = [&w] { return set_up_share(w.init.host, w.share, [&w] { return init(w.init); }); };
  });
  c->add_option("--copies", w.init.copies, "how many hosts keep each file (default: 3)")
      ->transform(whole_number(1, kMaxReplicas));
}

inline void add_set_up(CLI::App& app, Words& w, Run& run) {
  const auto host = [&w](CLI::App* c, SetUpOptions& o, bool has_others) {
    add_new_host_options(c, o, has_others);
    c->add_option("--mount", o.mount, "create this folder, and mount the shared directory there");
    add_id_options(c, o);
    c->add_option("--config", o.config, fmt::format("the configuration to write (default: {})", kDefaultConfigFile))
        ->excludes("--user");
    c->add_option("--share", w.instance, "be in this share beside others, and call it NAME on this machine")
        ->check(is_word)
        ->excludes("--config");
  };
  auto* i = app.add_subcommand("init", "create a cluster with this host as its first member");
  host(i, w.init.host, /*has_others=*/false);
  add_first_host_options(i, w, run, i->get_option("--mount"));
  auto* v = app.add_subcommand("invite", "print an invitation code, with which one host can join");
  auto* folder = v->add_option("DIR", w.invite.path, "the folder of the share that the host is to get")->check(is_word);
  v->add_option("--valid", w.invite.valid, "how long the code is valid, as 30min, 1h30m, 2d or 1w (default: 1h)");
  auto* list = v->add_flag("--list", w.invitations.list, "list the open invitations of this host")
                   ->excludes("--valid")
                   ->excludes(folder);
  v->add_flag("--json", w.invitations.json, "print the list as JSON")->needs(list);
  v->add_option("--withdraw", w.invitations.withdraw, "withdraw the invitation with this id or code, or all")
      ->excludes("--valid", "--list")
      ->excludes(folder);
  v->add_option("--dial", w.invite.dial, "if this host is behind NAT: dial the new host, at HOST or HOST:PORT")
      ->check(is_word)
      ->excludes("--list", "--withdraw");
  v->callback([&] {
    run = [&] { return w.invitations.is_asked() ? invitations(w.socket, w.invitations) : invite(w.invite); };
  });
  auto* j = app.add_subcommand("join", "add this host to a cluster, with a code from `kinfs invite`");
  j->add_option("CODE", w.join.word, "the invitation code; without it, or with -, read from standard input");
  j->add_flag("--roaming", w.join.roaming, "for a laptop: work on its own copy at full speed, near the others or not");
  j->add_flag("--evict", w.join.host.evicts, "fetch large files only when they are used or pinned")->needs("--roaming");
  host(j, w.join.host, /*has_others=*/true);
  add_import(j, w, [&w] { w.join.host.importer = &w.importer; })->needs("--mount");
  j->callback([&] {
    w.importing.becomes_near = !w.join.roaming;
    run = [&] { return set_up_share(w.join.host, w.share, [&] { return join(w.join); }); };
  });
}

inline void add_shares(CLI::App& app, Words& w, Run& run) {
  auto* share = app.add_subcommand("share", "create, list and remove shares: folders that each have their own hosts");
  share->require_subcommand(1);
  auto* create = share->add_subcommand("create", "share one folder with hosts that get nothing else");
  create->add_option("NAME", w.instance, "what this machine and its guests call the share")->required()->check(is_word);
  auto* directory = create->add_option("DIR", w.init.host.mount, "create this folder, and mount the share there");
  directory->required()->check(is_word);
  create->add_option("--group", w.share.group, "let this group write together in it, and keep other users out")
      ->check(is_word);
  add_new_host_options(create, w.init.host, /*has_others=*/false);
  add_first_host_options(create, w, run, directory);
  create->get_option("--owner")->excludes("--group");
  auto* list = share->add_subcommand("list", "all shares of this machine");
  list->add_flag("--json", w.share.json, "one object a line: name, state, mounts, socket");
  list->callback([&] { run = [&] { return list_shares(w.share); }; });
  auto* remove = share->add_subcommand("remove", "take a share off this machine; the other hosts keep their files");
  remove->add_option("NAME", w.instance, "as `kinfs share list` prints it")->required()->check(is_word);
  remove->add_flag("-y,--yes", w.share.yes, "do not ask");
  remove->add_flag("--force", w.share.force, "without handing anything over to the other hosts");
  remove->callback([&] { run = [&] { return remove_share(w.share); }; });
  auto* p = app.add_subcommand("people", "show who is who on the hosts, or what going by login names would change");
  add_people_options(p, w.people, /*has_others=*/true);
  p->add_flag("--by-name", w.people.goes_by_names, "let files belong to login names from now on")
      ->excludes("--keep-numbers");
  p->callback([&] { run = [&] { return people(w.socket, w.people); }; });
}

inline void add_leaving(CLI::App& app, Words& w, Run& run) {
  auto* l = app.add_subcommand("leave", "hand this host's data over, and remove it; for another host, see remove-host");
  l->add_flag("--drop-history", w.leave.drops_history, "even if no other host takes all of this host's history");
  l->callback([&] { run = [&] { return leave(w.leave); }; });
  auto* r =
      app.add_subcommand("remove-host", "remove another host for good: a dead one, a stolen one, or a colleague's");
  const auto is_name = [](const std::string& name) { return std::string(name.empty() ? "name a host" : ""); };
  r->add_option("HOST", w.shut_out.host, "its name or id")->required()->check(is_name);
  r->add_flag("--force", w.shut_out.force,
              "even a near host that answers, or if this host reaches half of the hosts or fewer");
  r->add_flag("--stolen", w.shut_out.is_theft,
              "from all shares, with the hosts that it lets in and all open invitations");
  r->callback([&] { run = [&] { return shut_out(w.shut_out); }; });
}

inline void add_recovery(CLI::App& app, Words& w, Run& run) {
  auto* u = app.add_subcommand("upgrade", "switch this host's daemon and mounts to the release that is installed");
  u->add_option("--config", w.upgrade.config, "the configuration of the host")->check(is_word);
  u->add_flag(kIsDueOption, w.upgrade.only_asks)->group("");
  u->callback([&] { run = [&] { return upgrade(w.upgrade, w.socket); }; });
  auto* d = app.add_subcommand("replace-disk", "move this host's data to a new disk, or fetch it from the other hosts");
  d->add_option("CODE", w.disk.code, "if the old disk is lost: a code from `kinfs invite` on another host")
      ->check(is_word);
  d->add_option("--data-dir", w.disk.data_dir, "the new data directory (the same path as before)")->check(is_word);
  d->add_flag("--force", w.disk.force, "with CODE: even if this host may have the only copy of a file");
  d->add_option("--config", w.disk.config, "the configuration of the host")->check(is_word);
  d->callback([&] { run = [&] { return replace_disk(w.disk, w.socket); }; });
  auto* k = app.add_subcommand("new-key", "give a copied machine its own key and name; it keeps its files");
  k->add_option("CODE", w.key.code, "from `kinfs invite` on another machine; without it, read from standard input");
  k->add_option("--name", w.key.name, "this machine's new name in the cluster (default: the host name)");
  k->add_option("--address", w.key.address, "HOST or HOST:PORT at which the others reach it (default: detected)");
  k->add_option("--config", w.key.config, "the configuration of the host")->check(is_word);
  k->callback([&] { run = [&] { return new_key(w.key, w.socket); }; });
  auto* r = app.add_subcommand("reset", "start over: stop this host, and set its data, key and configuration aside");
  r->add_flag("-y,--yes", w.reset.yes, "do not ask");
  r->add_flag("--force", w.reset.force, "even if this host has not left its cluster");
  r->add_option("--config", w.reset.config, "the configuration of the host")->check(is_word);
  r->callback([&] { run = [&] { return reset_host(w.reset, w.socket); }; });
  auto* e = app.add_subcommand("export", "write plain files from a data directory; exit 1 when some are missing");
  e->add_option("DATA_DIR", w.exported.data_dir, "such as /var/lib/kinfs; only read")->required()->check(is_word);
  e->add_option("DEST", w.exported.destination, "a new or empty folder")->required()->check(is_word);
  e->add_flag("--snapshots", w.exported.with_snapshots, "write each snapshot too, into kinfs-snapshots");
  e->add_option("--also", w.exported.also, "another host's data directory, for missing contents; may be repeated")
      ->allow_extra_args(false);
  e->callback([&] { run = [&] { return export_files(w.exported); }; });
}

inline void add_nodes(CLI::App& app, Words& w, Run& run) {
  auto* n = app.add_subcommand("nodes", "show or change each host's part of the data, zone and roaming");
  n->add_option("HOST", w.nodes_of.host, "the host to change");
  auto* weight = n->add_option("--weight", w.nodes_of.weight, "store N times as much as a host of weight 1");
  weight->transform(whole_number(1, kMaxWeight));
  auto* zone =
      n->add_option("--zone", w.nodes_of.zone, "where the host stands; copies go to different zones; '' for none");
  n->add_option("--roaming", w.nodes_of.roaming, "whether the host works on its own copy, as a laptop should")
      ->check([](const std::string& word) {
        bool roams = false;
        return CLI::detail::lexical_cast(word, roams) ? "" : "say yes or no, not '" + printable(word) + "'";
      })
      ->excludes(weight, zone);
  n->add_flag("--drop-history", w.nodes_of.drops_history, "even if no near host takes all of that host's history")
      ->needs("--roaming");
  n->add_flag("--json", w.nodes_of.json, "print one JSON list");
  n->callback([&] { run = [&] { return nodes(w.nodes_of); }; });
}

}  // namespace kinfs::daemon
