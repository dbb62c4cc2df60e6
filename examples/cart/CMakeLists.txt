# Copy this folder anywhere, install libkinfs-dev, and run: cmake -B build && cmake --build build
cmake_minimum_required(VERSION 3.16)
project(cart LANGUAGES CXX)

find_package(kinfs REQUIRED)
add_executable(cart cart.cc)
target_link_libraries(cart PRIVATE kinfs::kinfs)
