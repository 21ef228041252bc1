"""The headline of an advice is enough to act on."""

from pabal import explore

ORDERS = [{"shop": f"s{n % 3}", "guest": f"g{n % 500}"} for n in range(2000)]


def test_no_key_comes_with_its_partitioner_and_the_load_is_an_average():
    advice = explore.advise(ORDERS, rate=200, work=0.02)
    assert 'no key, a producer with partitioner="round_robin", and' in advice.recommendation
    assert "of its capacity on average" in advice.recommendation
    assert "AVERAGE LOAD" in str(advice)


def test_a_chart_advises_no_number_that_misses_the_goal():
    advice = explore.advise(ORDERS, ["shop", "guest"], rate=200, work=0.02)
    assert "the advice is" in advice.plot("guest", 2)._repr_svg_()
    assert "the advice is" not in advice.plot("shop", 2)._repr_svg_()
