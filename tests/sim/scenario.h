// Dynamo's stories as text: one step a line, played on the simulator. The checkers of history.h judge every step, and
// the story adds what it expects.
//
//   hosts HOSTS [N R W] [WORD ...]      first; N, R, W are 3, 2, 2. WORD:
//       comparing                       anti-entropy runs; else hints and reads alone bring replicas together
//       reaping                         and what was removed is forgotten after 2 s
//       reclaiming                      and a block that no version needs is given up after 12 s
//       joining                         host 1 is alone at first
//       keeping                         each host has all keys, and not only all rows of files
//       roaming                         and the last one roams
//       roaming=N                       and the last N roam
//       leasing                         hosts take read leases, and compare as seldom as kinfsd does
//       files                           hosts have all services and a mount; see scenario_files.h and scenario_copies.h
//       cramped                         a roaming host has room for one block with a name of four letters
//       roomless                        it has room for none
//   key KEY                             names the owners of KEY owner1, owner2, ... and the first other host other
//   put VALUE to KEY [and VALUE to KEY ...] via HOST [over V ...] [with BLOCK] [as CLIENT] [synced] [w=W] [is OUTCOME]
//                                       over: replaces V of what the last get of KEY showed. with: the version needs
//                                       that block. OUTCOME: ok, degraded, refused, unknown when no host can say,
//                                       or pending when the next steps come before the answer
//   put ... with BLOCK committed        the block goes with the row, and both are synced
//   remove NAME to KEY via HOST ...     a tombstone, called NAME where versions are named; else as put
//   many N in DIRECTORY via HOST        puts N rows of 10 kB
//   again VALUE via HOST [is OUTCOME]   the client sends the put of VALUE once more
//   get KEY via HOST shows V ... [degraded] [r=R]    "nothing" for absent
//   get KEY via HOST is refused
//   replica HOST has V ... of KEY       what lies on its disk; "nothing" for none
//   hidden KEY on HOST for MS           waits; at no moment does its disk have more of KEY than tombstones
//   hints on HOST for HOST are N
//   references on HOST at most N        to trees of blocks
//   block BLOCK                         names the owners of BLOCK keeper1, keeper2, ... and the first other host other
//   store BLOCK via HOST [synced] [is OUTCOME] | fetch BLOCK via HOST
//                                       a BLOCK whose name begins with "full" has 256 KiB
//                                       a BLOCK called BASE+MORE goes as a patch of BASE
//                                       one called NAME=OTHER has the bytes of OTHER, in a file of its own
//                                       one called NAME>OTHER has them behind an insertion
//   keeps HOST BLOCK | lacks HOST BLOCK the block lies on its disk, or not
//   cut HOST ... | cut HOST to HOST     messages are lost
//   slow HOST to HOST MS                each message takes MS more
//   slow-blocks HOST to HOST MS         each message with a block takes MS more
//   repeat HOST to HOST MS              each message arrives once more, MS later
//   thin HOST to HOST KBIT              messages queue for a line of KBIT kbit/s
//   heal                                ends these five
//   kill HOST ... | lose-power HOST ... | start HOST ...    lose-power: with all that was not synced
//   fill HOST ... | free HOST ...       its disk refuses all writes, or has room again; see also scenario_room.h
//   damage KEY on HOST                  its copy of the row cannot be read any more
//   back-up HOST | restore HOST | empty HOST   its disk; the process is to be started anew on it
//   new-disk HOST                       as empty, and its configuration names the present members
//   outdate HOST ...                    kills it, and leaves it only the rows of files that an earlier release gave it
//   clock HOST MINUTES                  ahead of what time it is
//   restore-clock HOST                  to the time of its backup; it has no battery, and `clock HOST 0` is its NTP
//   join HOST via HOST | leave HOST via HOST | excuse HOST via HOST   and that change comes to its end
//   admit HOST via HOST | dismiss HOST via HOST    as join and leave, and the change may still be under way
//   recall HOST via HOST | release HOST via HOST   as stay and roam, likewise
//   give-up-on HOST via HOST            as excuse, likewise
//   join-roaming HOST via HOST | roam HOST via HOST | stay HOST via HOST    with roaming hosts
//   admit-roaming HOST via HOST         as join-roaming, and the first copy may still be under way
//   meet HOST via HOST                  a member takes a new code; see scenario_meeting.h
//   vouch-for HOST via HOST             comes before that if the inviting host has never heard of the laptop
//   remove-host HOST via HOST           as ban, but it is no theft
//   ban HOST via HOST                   reports it as stolen; it goes on running until `recover`
//   banned HOST ...                     within a minute each other host that runs has banned and excused just these
//   create|set|drop NAME TYPE via HOST  a volume; a dropped one has the type "removed" below
//   volumes are NAME TYPE ...           within a minute, on the disks of all hosts that run
//   reaped KEY                          within a minute no host has anything of it
//   kept KEY                            in half a minute some host still has something of it
//   stop HOST ... | continue HOST ...   its process stands still, or goes on
//   sees HOST HOST up|down              whether the first host suspects the second
//   status HOST is safe | status HOST has KIND[:SUBJECT] ...    all its problems in order (daemon/base/problem.h)
//   rests MS                            waits, and the hosts do next to nothing (costs.h)
//   costs KEY via HOST at most N        one put a second costs no other host more than N messages a second (costs.h)
//   lives N days with N servers N laptops    see year.h
//   leased HOST                         it takes a read lease
//   wait MS
//   compare                             hosts compare what they have, twice
//   catch-up HOST                       waits as `kinfs sync` does until it has all that the near hosts have
//   notice                              waits until suspicion has settled
//   settle                              waits until nothing is under way and all hints are handed over
//   recover                             ends every fault; then the checkers look at all disks, rows and blocks, as at
//                                       the end of each random run
// A HOST is a number, or one of those names. A KEY of the form DIRECTORY/NAME shares its owners with DIRECTORY.
// A KEY that begins with "home" is a row of a file, and such a BLOCK belongs to a file.
#pragma once

#include <string>

#include "sim/world.h"
#include "storage/base/result.h"

namespace kinfs::sim {

/// Plays the scenario. The error names the line, and what a checker found or what was there in place of what the line
/// expects. Its code is kFormat if the step has thrown an exception, as it does for a word in place of a number.
Result<void> play_scenario(const std::string& path, bool trace, PlantedBug bug);

}  // namespace kinfs::sim
