// What tests do to a store's database with RocksDB alone, while no store has it open.
#pragma once

#include <string>
#include <vector>

namespace kinfs::test {

/// Rows as format 2 has them.
void take_digests_from_rows(const std::string& database);

/// Writes all rows anew, to tables of a quarter of a MiB; their files, in the order of the keys.
std::vector<std::string> into_small_tables(const std::string& database);

/// Writes all rows anew, to a table with one index block, as releases up to 6ec666d wrote them.
void into_one_table(const std::string& database);

/// Removes a log that the database lists. Nothing is lost by that.
void lose_a_listed_log(const std::string& database);

}  // namespace kinfs::test
