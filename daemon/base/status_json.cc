#include "daemon/base/status_json.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

namespace kinfs::daemon {
namespace {

/// Either writes or reads the fields of one object, so that one list_fields() serves both ways. Reading throws
/// Json::exception for a value of the wrong type.
class JsonFields {
 public:
  using Json = nlohmann::ordered_json;

  template <class T>
  static Json write(T& value) {
    Json out;
    if constexpr (kIsPlain<T>) {
      out = value;
    } else if constexpr (requires { value.has_value(); }) {
      if (value) out = write(*value);
    } else if constexpr (requires { value.begin(); }) {
      out = Json::array();
      for (auto& item : value) out.push_back(write(item));
    } else {
      JsonFields fields(&out, nullptr);
      list_fields(fields, value);
    }
    return out;
  }

  template <class T>
  static void read(const Json& in, T& value) {
    if constexpr (kIsPlain<T>) {
      in.get_to(value);
    } else if constexpr (requires { value.has_value(); }) {
      if (!in.is_null()) read(in, *(value = typename T::value_type{}));
    } else if constexpr (requires { value.begin(); }) {
      for (const auto& item : in.get_ref<const Json::array_t&>()) read(item, value.emplace_back());
    } else {
      JsonFields fields(nullptr, &in.get_ref<const Json::object_t&>());
      list_fields(fields, value);
    }
  }

  /// Writes nullopt as null.
  template <class T>
  void operator()(const char* name, T& value) {
    if (out_ != nullptr) {
      (*out_)[name] = write(value);
    } else if (const auto found = in_->find(name); found != in_->end()) {
      read(found->second, value);
    }
  }

  /// Leaves nullopt out.
  template <class T>
  void if_set(const char* name, std::optional<T>& value) {
    if (out_ == nullptr || value) (*this)(name, value);
  }

  /// An enum goes by its name. Its `last` value also stands for unknown names.
  template <class E>
  void named(const char* name, E& value, E last) {
    std::string word(name_of(value));
    (*this)(name, word);
    if (out_ != nullptr) return;
    for (value = E{}; value != last && name_of(value) != word;) value = static_cast<E>(static_cast<int>(value) + 1);
  }

 private:
  template <class T>
  static constexpr bool kIsPlain = std::is_arithmetic_v<T> || std::is_same_v<T, std::string>;
  JsonFields(Json* out, const Json::object_t* in) : out_(out), in_(in) {}

  Json* out_;
  const Json::object_t* in_;
};

void list_fields(JsonFields& f, Problem& v) {
  f.named("kind", v.kind, Problem::Kind::kOther);
  f("subject", v.subject);
  f("words", v.words);
  f("way_out", v.way_out);
}

void list_fields(JsonFields& f, Status::Host& v) {
  f("name", v.name);
  f("address", v.address);
  f("public_key", v.public_key);
  f.named("state", v.state, Status::Host::State::kUnseen);
  f("last_seen", v.last_seen);
  f("full", v.full);
  f("roaming", v.roaming);
  f("reached_by", v.reached_by);
  if (v.is_self) return;
  f("linked_with", v.linked_with);
  f("hints", v.hints);
  f("keeps_for_others", v.keeps_for_others);
  f("keeps_for_this", v.keeps_for_this);
  f("answers", v.answers);
  f("incomplete", v.incomplete);
  f("reached_at", v.reached_at);
  f("last_seen_age_s", v.last_seen_age_s);
  f("has_all_files", v.has_all_files);
  f("round_trip_ms", v.round_trip_ms);
}

void list_fields(JsonFields& f, Status::Unsent& v) {
  f("since", v.since);
  f("age_s", v.age_s);
  f("files", v.files);
  f("at_least", v.at_least);
  f("paths", v.paths);
}

void list_fields(JsonFields& f, Status::OwnCopy::Pin& v) {
  f("path", v.path);
  f("found", v.found);
}

void list_fields(JsonFields& f, Status::OwnCopy& v) {
  f("first_copy_percent", v.first_copy_percent);
  f("room", v.room);
  f("short_of_room", v.short_of_room);
  f("awaits_import", v.awaits_import);
  f("metered", v.metered);
  f("files_not_here", v.files_not_here);
  f("pins", v.pins);
  f("pinned_are_here", v.pinned_are_here);
  f("pin_passes", v.pin_passes);
  f("pinned_files", v.pinned_files);
  f("pinned_not_here", v.pinned_not_here);
  f.if_set("pinned_bytes_to_come", v.pinned_bytes_to_come);
  f("obstacle", v.obstacle);
  f("is_stuck", v.is_stuck);
  f("evictions", v.evictions);
  f("evicted_still_here", v.evicted_still_here);
  f("files_in_use", v.files_in_use);
  f("files_to_come", v.files_to_come);
  f("files_stuck", v.files_stuck);
  f("unread_folders", v.unread_folders);
  f("behind_ms", v.behind_ms);
}

void list_fields(JsonFields& f, Status::Fork& v) {
  f("host", v.host);
  f("path", v.path);
}

void list_fields(JsonFields& f, Status::Task::Down& v) {
  f("host", v.host);
  f("command", v.command);
}

void list_fields(JsonFields& f, Status::Task::Obstacle& v) {
  f("host", v.host);
  f("error", v.error);
}

void list_fields(JsonFields& f, Status::Task& v) {
  f("task", v.task);
  f.named("step", v.step, Status::Task::Step::kFinishing);
  f("done", v.done);
  f("waits_for", v.waits_for);
  f("down", v.down);
  f.if_set("obstacle", v.obstacle);
}

void list_fields(JsonFields& f, Status::Disk& v) {
  f("path", v.path);
  f("total", v.total);
  f("free", v.free);
  f("rows", v.rows);
  f("block_bytes", v.block_bytes);
  f("full", v.full);
  f("room_after_s", v.room_after_s);
  f.if_set("lacks_holes", v.lacks_holes);
  f.if_set("writable", v.writable);
}

void list_fields(JsonFields& f, Status::Space::Kept& v) {
  f("host", v.host);
  f("bytes", v.bytes);
}

void list_fields(JsonFields& f, Status::Space& v) {
  f("kept", v.kept);
  f("waits_for", v.waits_for);
}

void list_fields(JsonFields& f, Status::History& v) {
  f("days", v.days);
  f("complete_since", v.complete_since);
  f("shortened", v.shortened);
  f("disk_short", v.disk_short);
  f("mass_changes", v.mass_changes);
}

void list_fields(JsonFields& f, Status::Format::Behind& v) {
  f("host", v.host);
  f("reason", v.reason);
}

void list_fields(JsonFields& f, Status::Format& v) { f("behind", v.behind); }

void list_fields(JsonFields& f, Status::Pattern& v) {
  f("folder", v.folder);
  f("pattern", v.pattern);
  f("covers", v.covers);
  f("local", v.local);
}

void list_fields(JsonFields& f, Status::Node& v) {
  f("name", v.name);
  f("id", v.id);
  f("roaming", v.roaming);
}

void list_fields(JsonFields& f, Status::Cluster& v) {
  f("id", v.id);
  f("by_invitation", v.by_invitation);
  f("knows_members", v.knows_members);
  f("is_member", v.is_member);
  f("is_excused", v.is_excused);
  f("has_all_names", v.has_all_names);
  f("has_left", v.has_left);
  f("is_shut_out", v.is_shut_out);
}

void list_fields(JsonFields& f, Status::Ring::Layout& v) {
  f("number", v.number);
  f("hash", v.hash);
}

void list_fields(JsonFields& f, Status::Ring::Share& v) {
  f("name", v.name);
  f("id", v.id);
  f("first", v.first);
  f("owned", v.owned);
  f("weight", v.weight);
  f("zone", v.zone);
  f("roaming", v.roaming);
}

void list_fields(JsonFields& f, Status::Ring& v) {
  f("partitions", v.partitions);
  f("layout", v.layout);
  f("hosts", v.hosts);
}

void list_fields(JsonFields& f, Status::Stolen& v) {
  f("name", v.name);
  f("id", v.id);
  f("not_heard", v.not_heard);
  f("older_release", v.older_release);
  f("let_in", v.let_in);
  f("is_theft", v.is_theft);
  f("ends_tokens", v.ends_tokens);
}

void list_fields(JsonFields& f, Status::Quorum& v) {
  f("n", v.n);
  f("r", v.r);
  f("w", v.w);
  f("wanted", v.wanted);
}

void list_fields(JsonFields& f, Status::Line& v) {
  f("paused", v.paused);
  f("paused_until", v.paused_until);
  f("send_limit", v.send_limit);
  f("receive_limit", v.receive_limit);
  f("bytes_sent", v.bytes_sent);
  f("bytes_received", v.bytes_received);
}

void list_fields(JsonFields& f, Status::Overload& v) {
  f("crowded", v.crowded);
  f("bytes_under_way", v.bytes_under_way);
  f("refused", v.refused);
  f("turned_away", v.turned_away);
  f("cut_off", v.cut_off);
  f("held_back", v.held_back);
  f("dropped_late", v.dropped_late);
  f("dropped_full", v.dropped_full);
}

void list_fields(JsonFields& f, Status::Scrub::LostPart& v) {
  f("file", v.file);
  f("span", v.span);
}

void list_fields(JsonFields& f, Status::Scrub& v) {
  f("passes", v.passes);
  f("done", v.done);
  f("blocks", v.blocks);
  f("rows", v.rows);
  f("damaged", v.damaged);
  f("mended", v.mended);
  f("lost", v.lost);
  f("lost_parts", v.lost_parts);
  f("beyond_repair", v.beyond_repair);
}

void list_fields(JsonFields& f, Status::Copies::Local& v) {
  f("files", v.files);
  f("bytes", v.bytes);
  f("counting", v.counting);
}

void list_fields(JsonFields& f, Status::Copies& v) {
  f("counting", v.counting);
  f("at_least", v.at_least);
  f("lost", v.lost);
  f("unreachable", v.unreachable);
  f("lacked_here", v.lacked_here);
  f("unreachable_files", v.unreachable_files);
  f("local", v.local);
}

void list_fields(JsonFields& f, Status::Database& v) {
  f("damage", v.damage);
  f("incomplete", v.incomplete);
  f("partitions", v.partitions);
  f("lacks_blocks", v.lacks_blocks);
  f("kept", v.kept);
}

void list_fields(JsonFields& f, Status::Removals& v) {
  f("known_up_to", v.known_up_to);
  f("forgotten", v.forgotten);
  f("blocks_reclaimed", v.blocks_reclaimed);
}

void list_fields(JsonFields& f, Status::Clocks::Wrong& v) {
  f("host", v.host);
  f("ahead_ms", v.ahead_ms);
}

void list_fields(JsonFields& f, Status::Clocks& v) {
  f("compared_with", v.compared_with);
  f("wrong", v.wrong);
}

void list_fields(JsonFields& f, Status::Backup& v) {
  f("host", v.host);
  f("repository", v.repository);
  f("daily", v.daily);
  f("overdue", v.overdue);
  f("last_good", v.last_good);
  f("age_s", v.age_s);
  f("files", v.files);
  f("bytes", v.bytes);
  f("last_failed", v.last_failed);
  f("failure", v.failure);
}

void list_fields(JsonFields& f, Status::Mount& v) {
  f("directory", v.directory);
  f.named("state", v.state, Status::Mount::State::kMissing);
  f.if_set("command", v.command);
}

void list_fields(JsonFields& f, Status::Instance& v) {
  f("name", v.name);
  f("socket", v.socket);
  f.named("state", v.state, Status::Instance::State::kUnknown);
  f("mounts", v.mounts);
  f("is_shown", v.is_shown);
  f("headline", v.headline);
}

void list_fields(JsonFields& f, Status& v) {
  f("problems", v.problems);
  f("hosts", v.hosts);
  f("alone_since", v.alone_since);
  f("under_replicated", v.hints);  // each hint is one row or block that an owner is known to lack
  f("hints", v.hints);
  f("only_here", v.only_here);
  f("withheld", v.withheld);
  f("withheld_paths", v.withheld_paths);
  f("unsent", v.unsent);
  f("not_compared_with", v.not_compared_with);
  f("own_copy", v.own_copy);
  f("conflicts", v.conflicts);
  f("tasks", v.tasks);
  f("disk", v.disk);
  f("space", v.space);
  f("history", v.history);
  f("forks", v.forks);
  f("format", v.format);
  f("node", v.node);
  f("cluster", v.cluster);
  f("ring", v.ring);
  f("stolen", v.stolen);
  f("quorum", v.quorum);
  f("cut", v.cut);
  f("line", v.line);
  f("http", v.http);
  f("degraded_puts", v.degraded_puts);
  f("degraded_reads", v.degraded_reads);
  f("failed_saves", v.failed_saves);
  f("failed_for_room", v.failed_for_room);
  f("overload", v.overload);
  f("dot_clashes", v.dot_clashes);
  f("puts_beside_many", v.puts_beside_many);
  f("rows_surrendered", v.rows_surrendered);
  f("blocks_surrendered", v.blocks_surrendered);
  f("unreadable", v.unreadable);
  f("scrub", v.scrub);
  f("database", v.database);
  f("removals", v.removals);
  f("clocks", v.clocks);
  f.if_set("patterns", v.patterns);
  f("uptime_s", v.uptime_s);
  f("copies", v.copies);
  f("lost_files", v.lost_files);
  f("backups", v.backups);
  f.if_set("mounts", v.mounts);
  f.if_set("gone_pins", v.gone_pins);
  f.if_set("notices", v.notices);
  f.if_set("instances", v.instances);
}

}  // namespace

nlohmann::ordered_json json_of(Status status) {
  nlohmann::ordered_json out{{"safe", status.is_safe()}, {"attention", nlohmann::ordered_json::array()}};
  for (const auto& problem : status.problems) out["attention"].push_back(problem.words);
  out.update(JsonFields::write(status));
  return out;
}

nlohmann::ordered_json json_of(Status::Ring ring) { return JsonFields::write(ring); }
nlohmann::ordered_json json_of(Status::Scrub scrub) { return JsonFields::write(scrub); }

Result<Status> status_from(const nlohmann::ordered_json& json) {
  try {
    Status out;
    JsonFields::read(json, out);
    // A host may have joined under the name of a lost one. Only other hosts have hints.
    for (std::size_t i = 0; i < out.hosts.size(); ++i)
      out.hosts[i].is_self = out.hosts[i].name == out.node.name && !json.at("hosts").at(i).contains("hints");
    if (!json.at("safe").get<bool>() && out.is_safe()) out.problems.push_back({.words = "kinfsd names no reason"});
    return out;
  } catch (const nlohmann::ordered_json::exception& error) {
    return fail(Errc::kInternal, fmt::format("the daemon's answer cannot be read ({})", error.what()));
  }
}

Status::Scrub scrub_from(const nlohmann::ordered_json& json) {
  Status::Scrub out;
  JsonFields::read(json, out);
  return out;
}

}  // namespace kinfs::daemon
