# pabal_sim(NAME LABELS arguments of pabal-sim). A failure prints the command that repeats it.
function(pabal_sim name labels)
    add_test(NAME sim_${name} COMMAND pabal-sim --quiet ${ARGN})
    set_tests_properties(sim_${name} PROPERTIES TIMEOUT 600 LABELS "${labels}")
endfunction()

# pabal_sim_scenario(SCENARIO COUNT [--seed FIRST]): as few seeds as reach the probes that the
# scenario names, each of them twice, because equal seeds must give equal traces. FIRST is a seed
# that reached all probes alone. The exhaustive test runs the first COUNT seeds.
function(pabal_sim_scenario scenario count)
    pabal_sim(${scenario} "" --scenario ${scenario} ${ARGN} --seeds 40 --until-reached --twice)
    pabal_sim(${scenario}_seeds exhaustive --scenario ${scenario} --seeds ${count})
endfunction()

# pabal_sim_seeded(SCENARIO COUNT): the seeds from PABAL_SEED on, which `make check-seeds` draws.
function(pabal_sim_seeded scenario count)
    add_test(NAME sim_${scenario}_seeded
        COMMAND sh -c [[exec "$0" "$@" --seed "${PABAL_SEED:-1000}"]]
            $<TARGET_FILE:pabal-sim> --quiet --scenario ${scenario} --seeds ${count})
    set_tests_properties(sim_${scenario}_seeded PROPERTIES TIMEOUT 600 LABELS "seeded;exhaustive")
endfunction()

foreach(scenario acls applications cluster_power_loss compaction cut decisions eligible groups kill
        leader_change links members members_move metadata one_power_loss quorum reassignments
        reused_sequences reused_sequences_paused transactions transactions_deleted
        transactions_move voters votes)
    pabal_sim_scenario(${scenario} 10)
endforeach()
pabal_sim_scenario(backlogs 10)
pabal_sim_seeded(backlogs 4)
pabal_sim_scenario(bad_disks 10)
pabal_sim_seeded(bad_disks 4)
pabal_sim_scenario(broken_directory 4)
pabal_sim_scenario(clocks 10)
pabal_sim_scenario(cluster_compaction 6)
pabal_sim_scenario(cluster_directory_moves 4 --seed 15)
pabal_sim_scenario(damage 20)
pabal_sim_scenario(directory_moves 10 --seed 10)
pabal_sim_scenario(full_disk 3)
foreach(scenario lone_broker last_replica)
    pabal_sim_scenario(${scenario} 20)
    pabal_sim_seeded(${scenario} 4)
endforeach()
foreach(scenario misbehaving misbehaving_queues)
    pabal_sim_scenario(${scenario} 20)
    pabal_sim_seeded(${scenario} 20)
endforeach()
pabal_sim_scenario(power_loss 10 --seed 3)
pabal_sim_scenario(queues 10 --seed 4)
foreach(scenario sickness slow_everywhere slow_syncs relapses)
    pabal_sim_scenario(${scenario} 100)
    pabal_sim_seeded(${scenario} 30)
endforeach()
pabal_sim_scenario(slow_world 3)
pabal_sim_scenario(streams 6 --seed 17)
foreach(scenario stale_names stale_names_streams)
    pabal_sim_scenario(${scenario} 30)
    pabal_sim_seeded(${scenario} 20)
endforeach()
pabal_sim_scenario(tombstones 10)
pabal_sim_scenario(transactions_older 5)

foreach(scenario kill power_loss leader_change members_move cut eligible transactions_move
        transactions_older damage tombstones)
    pabal_sim(${scenario}_regressions "" --scenario ${scenario} --regressions)
endforeach()

# Each sabotage of the broker must be detected. The search starts at a seed that is known to detect
# it, or at the first seed. These are the longest tests, so they start first.
pabal_sim(sabotages "" --sabotages --seeds 60)
pabal_sim(sabotages_search exhaustive --sabotages --seed 1 --seeds 300)
set_tests_properties(sim_sabotages sim_sabotages_search PROPERTIES TIMEOUT 1800 COST 1000)

# Further seeds for equal traces, and those that `make check-seeds` replaces.
foreach(scenario kill power_loss metadata groups members compaction)
    pabal_sim(${scenario}_twice exhaustive --scenario ${scenario} --seed 100 --seeds 2 --twice)
    pabal_sim_seeded(${scenario} 4)
endforeach()
foreach(scenario leader_change members_move cut cluster_power_loss one_power_loss quorum votes
        voters transactions transactions_move decisions eligible reassignments queues damage)
    pabal_sim(${scenario}_twice exhaustive --scenario ${scenario} --seed 100 --twice)
    pabal_sim_seeded(${scenario} 2)
endforeach()
foreach(scenario streams links acls directory_moves)
    pabal_sim(${scenario}_twice exhaustive --scenario ${scenario} --seed 100 --twice)
endforeach()
pabal_sim(applications_twice exhaustive --scenario applications --seeds 10 --twice)
foreach(scenario full_disk slow_world)
    pabal_sim(${scenario}_twice exhaustive --scenario ${scenario} --seeds 3 --twice)
endforeach()

# One seed of a scenario for each part of the core, for the sanitizers and for qemu, which are slow.
# `make test-all` has run these scenarios above.
foreach(scenario kill power_loss compaction leader_change quorum members transactions acls
        applications streams queues misbehaving)
    pabal_sim(${scenario}_short "short;exhaustive" --scenario ${scenario} --seed 1)
endforeach()
