# Seeds that have found faults. A seed tells another story once the code has changed, so it guards no fix: write a
# scenario or a unit test for that. They run with tests/run --waits, as sim_NAME_SEED.
# These seeds have found a fault of a checker, or came with several fixes, so that no single test stands for them.
function(keep_seeds name options)
  separate_arguments(options)
  foreach(seed IN LISTS ARGN)
    add_test(NAME sim_${name}_${seed} COMMAND kinfs-sim ${options} --seeds ${seed}..${seed})
    set_tests_properties(sim_${name}_${seed} PROPERTIES TIMEOUT 120 LABELS waits)
  endforeach()
endfunction()

keep_seeds(files "--files" 8902601)
keep_seeds(files "--files --no-leases" 8207165 8400136 8401714 8407901)
keep_seeds(power "--files --power" 9200183 9201943 9202069 9202238 9202697)
keep_seeds(links "--links --no-leases" 100380 101104 102086 102117 102586 102746 103402 106938 107612 107688 200765)
keep_seeds(locks "--locks --no-leases" 104869 105533 106528 106948 500692)
keep_seeds(all "--all" 1019 1100 1149 1310 1451 2100 2490 2598 22536 23314 24434 31604 33626 34465 50940 58634 69457)
