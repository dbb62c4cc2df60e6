// The shopping cart of the Dynamo paper (DeCandia et al. 2007, section 4.4), with libkinfs.
//
//   export KINFS_URL=http://127.0.0.1:7980 KINFS_TOKEN=$(kinfs token create --volume kv)
//   cart NAME [add ITEM | remove ITEM]
//
// A cart is one value, with an item on each line. Changes on two sides of a cut become siblings, and the cart is their
// union. So an addition is never lost, but a removed item may come back.
#include <kinfs/kv.h>

#include <cstdlib>
#include <iostream>
#include <set>
#include <sstream>

namespace {

std::set<std::string> items_in(const std::vector<std::string>& carts) {
  std::set<std::string> items;
  for (const auto& cart : carts) {
    std::istringstream lines(cart);
    for (std::string item; std::getline(lines, item);) items.insert(item);
  }
  return items;
}

std::string cart_of(const std::set<std::string>& items) {
  std::string cart;
  for (const auto& item : items) cart += item + '\n';
  return cart;
}

int give_up(const kinfs::kv::Error& error) {
  std::cerr << "cart: " << error.message << '\n';
  return 1;
}

}  // namespace

int main(int argc, char** argv) {
  const char* url = std::getenv("KINFS_URL");
  const char* token = std::getenv("KINFS_TOKEN");
  const std::string verb = argc == 4 ? argv[2] : "";
  if (url == nullptr || token == nullptr || (argc != 2 && verb != "add" && verb != "remove")) {
    std::cerr << "usage: KINFS_URL=URL KINFS_TOKEN=TOKEN cart NAME [add ITEM | remove ITEM]\n";
    return 2;
  }
  kinfs::kv::Settings settings;
  settings.urls = {url};
  settings.token = token;
  settings.reconcile = [](const auto& /*key*/, const auto& siblings) { return cart_of(items_in(siblings)); };
  auto client = kinfs::kv::Client::connect(settings);
  if (!client) return give_up(client.error());

  const auto key = std::string("cart/") + argv[1];
  const auto got = client->get(key);
  if (!got) return give_up(got.error());
  auto items = items_in(got->values);
  if (verb == "add") items.insert(argv[3]);
  if (verb == "remove") items.erase(argv[3]);
  if (!verb.empty()) {
    // The context makes this put replace the carts that were read, and no others.
    const auto written = client->put(key, cart_of(items), got->context);
    if (!written) return give_up(written.error());
  }
  std::cout << cart_of(items);
}
