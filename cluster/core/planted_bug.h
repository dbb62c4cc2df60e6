// Switches that break one mechanism each, to test that the simulator's checkers find such bugs. The checkers and
// scenarios do not know of them. Only kinfs-sim turns one on.
#pragma once

#include <cstdint>

namespace kinfs::cluster {

enum class PlantedBug : std::uint32_t {
  kNone = 0,
  kAckBeforeSave,         // a replica confirms a write that it does not save
  kForgetHint,            // the stand-in confirms without keeping the hint
  kPrefixSupersede,       // a put discards every version that its context covers, shown or not
  kReuseDots,             // counters begin at 1 again after a crash
  kSkipAbsentRepair,      // read repair leaves out replicas that had nothing
  kRetryIsNewEvent,       // a retry makes a second version
  kSyncBeforeDisk,        // a synced put is confirmed without the fsync
  kVouchForLostDots,      // after a power cut a node's context covers its own dots that it lost
  kVouchForUnseenEvents,  // a client's event covers its earlier ones, whether the row has seen them or not
  kConfirmBeforeSync,     // a replica confirms a synced write without waiting for the fsync
  kReplayUnsynced,        // a hint is dropped when its owner has the state, on its disk or not
  kOnlyPatch,             // a host that refuses a patch does not get the whole block
  kConfirmWithoutBase,    // a host confirms a patch whose base it lacks
  kForgetBlockHint,       // the stand-in confirms a block without keeping the hint
  kTrustOldDisk,          // counters go on where the disk says, though it may be an older one, or empty
  kHalfBatch,             // a replica takes the first row of a batch, and confirms all of it
  kStaleSums,             // anti-entropy goes by what a partition held when it was first looked at
  kCompareSkipsAbsent,    // anti-entropy leaves out what one side does not have at all
  kAdoptPeersRow,         // anti-entropy takes the peer's state instead of merging it
  kConcludeAbsence,       // a host that is cut off and owns nothing of a key says that the key is not there
  kAnswerBeforeHint,      // a synced write is answered before the hint that it depends on is on disk
  kSyncBeforeAcked,       // what is here is handed over while others still write without the new layout
  kReadBeforeSynced,      // a node reads by a layout whose owners do not have everything yet
  kDropBeforeRead,        // the layout before is forgotten while others read by it
  kKeepFromSuccessors,    // an owner that will be none takes what comes late, and hands it to nobody
  kVouchForErasedDots,    // a dot covers the earlier ones of a row that was erased here
  kSurrenderUnconfirmed,  // a node erases rows that it does not own before their owners have them
  kScrubLooksAway,        // a damaged row or block is found, and left as it is
  kReapWithoutHorizon,    // a tombstone is forgotten while others may have the version that it removed
  kNoFloor,               // a removed version that comes back after that counts as new
  kFloorsStay,            // a new owner is not told the floors (reaper.h)
  kKeepLimit,             // a node does not tell others its limit (horizon.h)
  kForgetTreeRef,         // blocks are needed where their version was put, and not where it was sent to
  kForwardTwice,          // a forwarded put that the network delivers again is carried out again
  kSameUnseen,            // a replica says that it has what the asker has, without having looked
  kTakeOverFirst,         // an owner that was away takes the rows of one partition key, and confirms all
  kAdoptPeersVolumes,     // another node's list of volumes replaces the own one instead of being merged
  kReclaimAsksOwners,     // only the owners of a block are asked whether it is needed
  kReclaimYoung,          // a block is reclaimed before the version that is to name it comes
  kRestoreFromOne,        // a damaged row becomes what the first other owner has that answers
  kShowBeforeKept,        // a read answers with what others have before this host, an owner, has it
  kSuccessorForgets,      // a host that is about to become an owner does not keep the rows that it reads
  kReadIncomplete,        // rows that were lost with a part of the database count as absent
  kCountRowsAlone,        // a host with a new disk says that it has everything once it has the rows
  kLeaveLateFiles,        // what was put into a directory that others had removed stays without a name
  kLeaveLoops,            // directories that were moved into each other stay so
  kLeaveOldNames,         // names keep leading to where a directory was
  kLeaveLateEdits,        // edits stay under the name that their file had
  kDropReflogs,           // a daemon keeps only the plain version of a reflog of git
  kTakeUnseen,            // an owner takes an exclusive put although it has something that the writer has not seen
  kLookOnce,              // a coordinator decides on one without looking again at what it has itself
  kVouchForContested,     // a dot covers the one of an exclusive put that only others have taken
  kContestWithoutVote,    // a host that is no owner coordinates an exclusive put
  kTellOwnersAlone,       // hosts that keep all rows are not given those that they do not own
  kCountKeepers,          // the word of such a host counts for a write
  kForgetJournal,         // a roaming host keeps what it writes to itself
  kPassJournalBy,         // comparing takes what a roaming host has written out of its order
  kRelayAtOnce,           // a gate passes a replaced row on before what was written earlier has arrived
  kHideChanges,           // a mount that follows its daemon is not told of each change
  kHideGap,               // such a mount is not told that it has missed changes
  kAskElsewhere,          // the mount of a roaming host turns to other hosts while its daemon is away
  kCountScans,            // a roaming host takes each file that a scan has read for one in use
  kForgetUses,            // a roaming host forgets at a restart which files are in use
  kEvictUnconfirmed,      // a roaming host makes room by erasing blocks that their owners lack
  kKeepWhenShort,         // a host that is short of room keeps the blocks that no version needs
  kCloneByOrder,          // the order in which pings arrive counts as proof of two machines with one key
  kIgnoreClones,          // rows are reaped and blocks reclaimed although two machines use one key
  kHearBanned,            // messages of a stolen host are taken
  kGossipBans,            // a node learns of a theft by gossip alone, and not by the first message
  kForgetBans,            // a start forgets which hosts were stolen
  kTrustAccomplices,      // a host that a stolen one lets in stays a member
  kKeepFloors,            // floors stay where they have risen to without a laptop that nobody knew of
  kDistrustRemoved,       // the removal of a host counts as a theft
  kIgnoreInviter,         // a member that is given a new code drops the gossip of the host that has printed it
  kFloodThinLine,         // the line of a roaming host is taken for a fast one
  kRememberRowsAlone,     // a journal sends remembered rows before their blocks
  kRemoveFirst,           // a removal leaves a roaming host before the large file that takes its place
  kTrustHints,            // a host takes itself for up to date as soon as the hosts in reach have no hints for it
  kTrustRestingPeers,     // a host at rest never probes its peers
  kCountStandstill,       // deadlines count the time in which the process stood still
  kSendMidSave,           // a batch for the other side of a roaming host's line does not wait for the end of a save
  kRowsOutliveBlocks,     // after a power cut, a disk keeps the rows that were written after a lost block
  kForgetAbsent,          // nothing is kept for a host that is away
  kSkipInventory,         // a host takes it for granted that another one needs only the live versions
  kForgetWriters,         // an open file goes on to the version of another host although a program may write to it
  kDropOrphans,           // what is written to a file that has lost its name goes nowhere
  kCloseEarly,            // no version says that its writer still has it open
  kForgetReads,           // a mount forgets what a living process has read
  kForgetLeases,          // an owner that has just restarted votes as if it knew all locks
  kForgetLockOwners,      // new owners grant locks without regard to the owners before them
  kLockByOneVote,         // the consent of one owner grants a lock
  kJumpLockQueue,         // a free lock goes to the first host that asks, and not to the one that has waited
  kUnlockUnsent,          // a laptop gives a lock up before the near hosts have its file
  kLockUnread,            // a laptop gets a lock without the rows of its file
  kAnswerBeforeHolders,   // a put is answered before the holders of leases have it
  kRelayBeforeHolders,    // a roaming host's changes are confirmed before the holders have them
  kConfirmStrangers,      // the write of a host that has granted no lease is confirmed at once
  kConfirmBeforeMounts,   // a write is confirmed before the mounts with leases have heard of it
  kSkipComparison,        // a host is current as soon as it has its leases
  kKeepTerm,              // a lease after a gap counts as a renewal
  kForgetGrants,          // a daemon that has just started does not wait for the leases of the one before
  kNoLeaseMargin,         // a granter counts no longer than the holder
  kLeaseFromAnswer,       // a holder counts from the answer, and not from its question
  kLeaseWhileAsleep,      // a lease does not run while its holder stands still
  kSmallCircle,           // a host is current although the hosts that are away make a quorum
  kRenewForEver,          // a holder that takes no writes keeps getting leases
  kUsualQuorums,          // a request's own R or W is ignored
  kLeaseKeys,             // a lease covers keys that its granters do not own
  kAwaitSilently,         // a host does not probe a peer whose answer is late
  kHintForAll,            // a large cluster keeps hints for each laptop, however long it is away
  kDropOvertaken,         // a change of members that a laptop made while it was away is forgotten
  kTrustCarrier,          // an entry leaves the journal when another laptop has it
  kCarryInAnyOrder,       // a laptop does not keep the order of another one's journal
  kCarryRowsAlone,        // a laptop takes the rows of another one home, and not the blocks
  kCarryForThieves,       // a near host takes the changes of a stolen laptop from another one
  kLeaveWithContacts,     // no host keeps the blocks that a former member kept for a laptop
  kReapOnlyTogether,      // removed rows stay until all laptops are on at one time
  kReapWithoutAbsent,     // a floor rises without the agreement of a laptop that is away
  kGiveGravesBack,        // a laptop gives back the rows that were reaped while it was away
  kAgreeAcrossDisks,      // agreements to reap still count after a member has lost rows
  kSkipLaptopBlocks,      // a near host of a large cluster never takes a block that only a laptop has
  kPassReclaimed,         // the laptops of a large cluster give reclaimed blocks back
  kKeepAllOnLaptops,      // they keep all blocks for each other after a member has gone
  kNameNeedsTwice,        // each host of a large cluster records what all others keep for absent members
  kOnlyDelta,             // a host that lacks the base of a delta takes the block for missing at its sender
  kShowUnsynced,          // the row of a commit leaves a host before its blocks are synced there
  kCommitRowsAlone,       // an owner confirms a commit, and drops its blocks
  kTakeWithoutValue,      // an owner that lacks the base of a value's patch stores the version without the value
  kSettleUnused,          // sweeps do not come back to a reference that has not run out yet
  kShortenInventory,      // a member gives a short inventory although its rows differ from the asker's
  kTrustDelta,            // a host confirms a delta whose base it lacks
  kCheckpointNoWork,      // a checkpoint leaves out the files that the reclaimer has yet to look at
  kSkipRowIndex,          // saves do not reach the index of rows
  kCountDamaged,          // a block that is known to be damaged counts as a copy
  kCountRootsAlone,       // a host with the root of a file counts as having the file
  kCountOnAbsent,         // the last word of an absent host justifies giving up a copy
  kKeepLossQuiet,         // a host tells no other one of the lost files that it has found
  kAwaitFullHost,         // a change of members waits until a full host has all blocks
  kSendToFullHost,        // blocks are sent to a full host again and again
  kLeaveLastCopies,       // a host leaves although no owner has had room for its blocks
  kCountByClock,          // the counters of an old disk go by the clock, and do not leap
  kDateByClock,           // a host makes no undated dots after its start
  kGiveNoDates,           // undated dots never get a date
  kDateBelowLimit,        // they get the time of the wall clock
  kReapUndated,           // their rows are reaped before the floor has reached that date
  kTrustAnyLimit,         // a host dates its puts once it has heard any one member
  kReuseIsRetry,          // a put with the event of a live version counts as its retry, whatever its bytes are
  kLeaveCollisions,       // menders do not give new numbers to versions that share theirs
  kLeaveOwnFiles,         // menders do not share the own files whose rules have ended
  kLeastRoom,             // the near host with the least room limits each history
  kShedTogether,          // a host sheds blocks that it has confirmed to another one meanwhile
  kTrustShare,            // a disk with only a share of the rows of files counts as complete
  kShowWhileFilling,      // its host shows files without a quorum before it is complete
  kSendUnguarded,         // rows travel without the rights of the folders above them
  kOpenUnchecked,         // a host shows an opening as soon as it has it
  kWitnessUnchecked,      // a history takes an opening for proof as soon as its host has it
  kOpenByQuorum,          // a read by quorum shows the openings of a host that was cut off
  kForgetLostNames,       // a start forgets the directories that have lost their names without a word
  kForgetSpared,          // a journal sends a row although it has spared some of its blocks
  kSendCarriedToo,        // a carrier sends the entries that their writer is sending too
  kChangeAwaitsLaptops,   // a change of members waits for a laptop that is away
  kLaptopsOwn,            // the laptops become owners when the only server is lost
  kRefillFromAll,         // a new server or disk needs the rows of each laptop
  kLaptopsFillEachOther,  // the first copy of a laptop needs the other laptops
  kAlarmAfterBoot,        // a server is incomplete after a boot until it has compared with each laptop
  kRestoreFromAll,        // a damaged row waits for each laptop
  kAwaitIdleLaptop,       // a laptop shows no rows to a new server while it has unsent changes
  kServeUnfilled,         // a host that nobody gives the data takes itself for complete
  kTrustIncomplete,       // two hosts that lack rows make each other complete
  kForgetUncompared,      // a new server or disk reclaims blocks before it has met each laptop
  kForgetQueue,           // a start drops the puts that are in the queue of a mount
  kReadPastQueue,         // a read does not wait for them
  kFlushAtOnce,           // they go to the other owners although earlier ones are not confirmed
  kSkipRecall,            // a host serves its programs while another one has the write lease
  kForgetWriteLease,      // it does so after a start
  kGiveBackEarly,         // the holder gives the write lease back before the other owners have its puts
  kSendNoReceipts,        // a host with a slow disk says nothing until it has synced
  kPassBeforeBlocks,      // a small file passes a large one without its own blocks
  kForgetShrunk,          // a file that has lost its content passes a large one
  kPassInUnits,           // so do the files of repositories and databases
  kStopHorizon,           // a horizon stays where it was at the last save
  kYieldOpenFiles,        // a write that waits takes the blocks of a removed file that a program has open
  kForgetOverwrites,      // the last good versions of many overwritten files give way like any others
  // The simulator's mounts have these (tests/sim/mount_bugs.h).
  kDropSiblings,    // a put discards all versions that its mount knows
  kLoseMoved,       // a save under the old name of a moved file discards that file
  kCopyOnMove,      // a move leaves the file under its old name too
  kReturnRemoved,   // a removed file is put again later
  kDenyDone,        // a removal is carried out, and reported as refused
  kShortMemory,     // versions name their last ancestors alone
  kForgetBranches,  // an edit of a sibling does not carry its branch on
  kForgetModes,     // a version does not say when its attributes were changed
  kDropOtherLinks,  // the removal of a link takes the file's other links too
  kForgetXattrs,    // a version drops the extended attributes that were set before
  kReuseEvents,     // a mount uses the events of the dead one before it again
  kSkipRenewals,    // a mount does not renew its locks
};

}  // namespace kinfs::cluster
