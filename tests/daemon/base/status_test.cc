// Tests that a status keeps its released JSON, and that no daemon's problem gets lost on the way to a command.
#include <gtest/gtest.h>

#include "daemon/base/status_json.h"
#include "daemon/cli/common/session.h"

namespace kinfs::daemon {
namespace {

/// Has each released field, in its order.
constexpr const char* kReleasedStatus = R"({"safe":false,"attention":["b is down","a has a full disk"],
"problems":[{"kind":"host_down","subject":"b","words":"b is down","way_out":"start it"},
 {"kind":"disk_full","subject":"a","words":"a has a full disk","way_out":"free some space"}],
"hosts":[{"name":"a","address":"tcp://a:1","public_key":"aa","state":"up","last_seen":"2025-01-31T12:00:00Z",
  "full":true,"roaming":true,"reached_by":[]},
 {"name":"b","address":"tcp://b:1","public_key":"bb","state":"down","last_seen":null,"full":false,"roaming":false,
  "reached_by":["c"],"linked_with":["c","d"],"hints":1,"keeps_for_others":2,"keeps_for_this":3,"answers":4,
  "incomplete":true,"reached_at":"tcp://b:2"}],
"alone_since":"2025-01-30T12:00:00Z","under_replicated":99,"hints":99,"only_here":5,"withheld":6,
"withheld_paths":["/trip"],
"own_copy":{"first_copy_percent":100,"room":7,"short_of_room":true,"awaits_import":false,"files_not_here":8,
 "pins":[{"path":"/secret","found":false}],"pinned_are_here":false,"pin_passes":9,"pinned_files":10,
 "pinned_not_here":11,"pinned_bytes_to_come":12,"obstacle":"/secret is damaged","is_stuck":true},
"conflicts":null,
"tasks":[{"task":"change of members","step":"data is handed over","done":0.5,"waits_for":["b"],
 "down":[{"host":"b","command":"kinfs remove-host b"}],"obstacle":{"host":"c","error":"no space"}}],
"disk":{"path":"/data","total":13,"free":14,"rows":15,"block_bytes":16,"full":true,"room_after_s":17},
"space":{"kept":[{"host":"b","bytes":18}],"waits_for":["b"]},
"history":{"days":19,"complete_since":null,"shortened":true,"disk_short":false,"mass_changes":20},
"format":{"behind":[{"host":"c","reason":"runs an older release: upgrade it"}]},
"node":{"name":"a","id":"0a","roaming":true},
"cluster":{"id":"home","by_invitation":true,"knows_members":true,"is_member":false,"is_excused":true,
 "has_all_names":false,"has_left":false,"is_shut_out":true},
"ring":{"partitions":1024,"layout":{"number":21,"hash":"ff"},
 "hosts":[{"name":"a","id":"0a","first":22,"owned":23,"weight":24,"zone":"z","roaming":true}]},
"stolen":[{"name":"e","id":"0e","not_heard":["b"],"older_release":["c"],"let_in":["d"],"is_theft":false,
 "ends_tokens":false}],
"quorum":{"n":3,"r":1,"w":2,"wanted":5},"cut":["b"],
"line":{"paused":true,"paused_until":"2025-02-01T12:00:00Z","send_limit":25,"receive_limit":null,"bytes_sent":26,
 "bytes_received":27},
"http":"http://a:2","degraded_puts":28,"degraded_reads":29,"failed_saves":98,"failed_for_room":30,
"overload":{"crowded":true,"bytes_under_way":31,"refused":32,"turned_away":33,"cut_off":34,"held_back":35,
 "dropped_late":36,"dropped_full":37},
"dot_clashes":38,"puts_beside_many":39,"rows_surrendered":40,"blocks_surrendered":41,"unreadable":42,
"scrub":{"passes":43,"done":0.25,"blocks":44,"rows":45,"damaged":46,"mended":47,"lost":48,
 "lost_parts":[{"file":"f1","span":49}],"beyond_repair":50},
"database":{"damage":"a table","incomplete":51,"partitions":1024,"lacks_blocks":true,"kept":["/data/db.damaged.1"]},
"removals":{"known_up_to":"2025-01-29T12:00:00Z","forgotten":52,"blocks_reclaimed":53},
"clocks":{"compared_with":"a","wrong":[{"host":"b","ahead_ms":-5000}]},"uptime_s":54})";

TEST(StatusJson, EachReleasedFieldIsReadAndWrittenAgain) {
  const auto released = Json::parse(kReleasedStatus);
  auto again = json_of(status_from(released).value());
  for (const auto* added : {"forks", "copies", "lost_files", "backups", "unsent", "not_compared_with"})
    again.erase(added);
  for (const auto* added : {"last_seen_age_s", "has_all_files", "round_trip_ms"}) again["hosts"][1].erase(added);
  for (const auto* added : {"evictions", "evicted_still_here", "files_in_use", "files_to_come", "files_stuck",
                            "unread_folders", "behind_ms", "metered"})
    again["own_copy"].erase(added);
  EXPECT_EQ(again.dump(), released.dump());
}

TEST(StatusJson, ALostHostWithTheNameOfThisOneKeepsItsFields) {
  auto told = Json::parse(kReleasedStatus);
  told["hosts"][1].update({{"name", "a"}, {"last_seen_age_s", 1}, {"has_all_files", true}, {"round_trip_ms", 20}});
  EXPECT_EQ(json_of(status_from(told).value())["hosts"].dump(), told["hosts"].dump());
}

TEST(StatusJson, EachKindOfProblemArrives) {
  Status sent;
  for (int kind = 0; kind <= static_cast<int>(Problem::Kind::kOther); ++kind)
    sent.problems.push_back({static_cast<Problem::Kind>(kind), "subject", "words", "way out"});
  EXPECT_EQ(status_from(json_of(sent)).value().problems, sent.problems);
}

TEST(StatusJson, OnlyTheDaemonsWordMakesItSafe) {
  EXPECT_TRUE(status_from(Json::parse(R"({"safe":true,"later":1})")).value().is_safe());
  for (const auto* text : {R"({"safe":false})", R"({"safe":false,"problems":[{"kind":"later"}]})"})
    EXPECT_EQ(status_from(Json::parse(text)).value().problems.at(0).kind, Problem::Kind::kOther) << text;
  for (const auto* text : {"{}", "[]", R"({"safe":true,"hosts":{}})", R"({"safe":true,"disk":{"free":"1"}})"})
    EXPECT_FALSE(status_from(Json::parse(text))) << text;
}

TEST(StatusJson, ThePublicOneNamesNoFile) {
  auto shown = status_from(Json::parse(kReleasedStatus)).value();
  shown.own_copy.evictions.push_back({"/secret"});
  shown.hide_paths();
  EXPECT_EQ(json_of(shown).dump().find("secret"), std::string::npos);
}

}  // namespace
}  // namespace kinfs::daemon
