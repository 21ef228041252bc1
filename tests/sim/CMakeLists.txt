# pabal_sim(NAME arguments of pabal-sim).
function(pabal_sim name)
    add_test(NAME sim_${name} COMMAND pabal-sim --quiet ${ARGN})
    set_tests_properties(sim_${name} PROPERTIES TIMEOUT 600)
endfunction()

# pabal_sim_seeded(SCENARIO COUNT): the seeds from PABAL_SEED on, which `make check-seeds` draws.
function(pabal_sim_seeded scenario count)
    add_test(NAME sim_${scenario}_seeded
        COMMAND sh -c [[exec "$0" "$@" --seed "${PABAL_SEED:-1000}"]]
            $<TARGET_FILE:pabal-sim> --quiet --scenario ${scenario} --seeds ${count})
    set_tests_properties(sim_${scenario}_seeded PROPERTIES TIMEOUT 600 LABELS seeded)
endfunction()

# Fixed seeds; ten of them must reach the probes that the scenario names. "Twice" checks that equal
# seeds give equal traces. A failure prints the command that repeats it.
foreach(scenario kill power_loss metadata groups members compaction)
    pabal_sim(${scenario} --scenario ${scenario} --seeds 10)
    pabal_sim(${scenario}_twice --scenario ${scenario} --seed 100 --seeds 2 --twice)
    pabal_sim_seeded(${scenario} 4)
endforeach()
foreach(scenario leader_change members_move cut cluster_power_loss one_power_loss quorum votes voters)
    pabal_sim(${scenario} --scenario ${scenario} --seeds 10)
    pabal_sim(${scenario}_twice --scenario ${scenario} --seed 100 --twice)
    pabal_sim_seeded(${scenario} 2)
endforeach()
foreach(scenario transactions transactions_move decisions eligible reassignments queues)
    pabal_sim(${scenario} --scenario ${scenario} --seeds 10)
    pabal_sim(${scenario}_twice --scenario ${scenario} --seed 100 --twice)
    pabal_sim_seeded(${scenario} 2)
endforeach()
pabal_sim(applications --scenario applications --seeds 10 --twice)
pabal_sim(streams --scenario streams --seeds 6)
pabal_sim(streams_twice --scenario streams --seed 100 --twice)
pabal_sim(links --scenario links --seeds 10)
pabal_sim(links_twice --scenario links --seed 100 --twice)
pabal_sim(acls --scenario acls --seeds 10)
pabal_sim(acls_twice --scenario acls --seed 100 --twice)
pabal_sim(transactions_older --scenario transactions_older --seeds 5)
pabal_sim(transactions_deleted --scenario transactions_deleted --seeds 10)
pabal_sim(cluster_compaction --scenario cluster_compaction --seeds 6)
pabal_sim(broken_directory --scenario broken_directory --seeds 4)
pabal_sim(directory_moves --scenario directory_moves --seeds 10)
pabal_sim(directory_moves_twice --scenario directory_moves --seed 100 --twice)
pabal_sim(cluster_directory_moves --scenario cluster_directory_moves --seeds 4)
foreach(scenario kill power_loss leader_change members_move cut eligible transactions_move
        transactions_older)
    pabal_sim(${scenario}_regressions --scenario ${scenario} --regressions)
endforeach()
foreach(scenario full_disk slow_world)
    pabal_sim(${scenario} --scenario ${scenario} --seeds 3 --twice)
endforeach()
# Checks that each sabotage of the broker is detected. This takes about as long as all other C++
# tests together, so it starts first.
pabal_sim(sabotages --sabotages --seeds 60)
set_tests_properties(sim_sabotages PROPERTIES TIMEOUT 1800 COST 1000)

# One seed of a scenario for each part of the core, for the sanitizers and for qemu, which are slow.
foreach(scenario kill power_loss compaction leader_change quorum members transactions acls
        applications streams queues)
    pabal_sim(${scenario}_short --scenario ${scenario} --seed 1)
    set_tests_properties(sim_${scenario}_short PROPERTIES LABELS short)
endforeach()
