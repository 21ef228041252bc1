"""The console in Chromium. Every test also fails on a script error or a request to elsewhere."""

import shutil
from contextlib import ExitStack

import pytest
from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import expect, sync_playwright

import pabal
from pabal._cli.console_demo import airport
from support.clients_world import eventually
from support.kafka import free_ports
from support.propagation import await_applied_at

pytestmark = pytest.mark.slow

ONLY_LOOPBACK = [
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-gpu",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    "--no-proxy-server",
]
DISCONNECTED, PRECEDING = 1, 2  # Bits in the result of compareDocumentPosition.
MARKUP = '<img src=x onerror="window.ran=1"><script>window.ran=1</script>'
FIND_VIOLATIONS = "async () => (await axe.run({resultTypes: ['violations']})).violations"
RIGHTS = [pabal.Acl("ann", "all", "topic", "orders"), pabal.Acl("ann", "all", "group", "billing")]

expect.set_options(timeout=30_000)


@pytest.fixture(scope="module")
def window():
    """One page for all tests, because Chromium needs seconds to open a window."""
    if not (chromium := shutil.which("chromium")):
        pytest.skip("NOT TESTED IN A BROWSER: Chromium is not installed")
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=chromium, args=ONLY_LOOPBACK)
        yield browser.new_page(permissions=["clipboard-read", "clipboard-write"])


@pytest.fixture
def page(window, caplog):
    trouble = []
    listeners = {
        "pageerror": lambda error: trouble.append(error.stack or error),
        "console": lambda line: "Security Policy" in line.text and trouble.append(line),
        "request": lambda one: "//127.0.0.1:" in one.url or trouble.append(one.url),
    }
    for event, listener in listeners.items():
        window.on(event, listener)
    window.set_viewport_size({"width": 1280, "height": 720})
    window.emulate_media(color_scheme="light", reduced_motion="no-preference")
    yield window
    for event, listener in listeners.items():
        window.remove_listener(event, listener)
    window.evaluate("location.host && localStorage.clear()")  # A later console may get the port.
    window.goto("about:blank")
    assert trouble == []
    assert [one for one in caplog.get_records("call") if one.exc_info] == []


def visit(page, console, address=""):
    if page.url == "about:blank":
        page.goto(console.url)
        expect(page.locator("h1")).to_have_text("Overview")
    page.evaluate("address => { location.hash = address }", f"#/{address}")


def tab_to(page, target):
    """Presses Tab or Shift+Tab, whichever leads towards the target, until the focus is there."""
    expect(target).to_be_visible()
    element = target.element_handle()  # A locator would search the page again at each step.
    for _ in range(200):
        position = element.evaluate("one => document.activeElement.compareDocumentPosition(one)")
        if position == 0:
            return
        if position & DISCONNECTED:
            element = target.element_handle()
        else:
            page.keyboard.press("Shift+Tab" if position & PRECEDING else "Tab")
    raise AssertionError(f"the keyboard does not reach {target}")


def press(page, role, name):
    is_fold = role == "summary"
    target = (
        page.locator(role, has_text=name)
        if is_fold
        else page.get_by_role(role, name=name, exact=True)
    )
    tab_to(page, target.first)
    page.keyboard.press("Enter")


def type_into(page, label, text):
    tab_to(page, page.get_by_role("textbox", name=label, exact=True))
    page.keyboard.press("Control+A")
    page.keyboard.type(text)


@pytest.fixture(params=["pabal", pytest.param("kafka", marks=pytest.mark.reference)])
def secured(request):
    """An administrator, and the settings of a user who has only `RIGHTS`."""
    with ExitStack() as stack:
        if request.param == "pabal":
            cluster = stack.enter_context(pabal.Cluster(security=pabal.Security(users=["ann"])))
            admin, settings = stack.enter_context(cluster.admin()), cluster.client_settings("ann")
        else:
            (port,) = free_ports(1)
            module = "org.apache.kafka.common.security.plain.PlainLoginModule"
            config = {
                "listeners": f"SASL_PLAINTEXT://127.0.0.1:{port}",
                "listener.security.protocol.map": (
                    "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT"
                ),
                "sasl.enabled.mechanisms": "PLAIN",
                "listener.name.sasl_plaintext.plain.sasl.jaas.config": (
                    f'{module} required user_ann="secret";'
                ),
                "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                "super.users": "User:ANONYMOUS",
                "offsets.topic.num.partitions": "1",
            }
            broker = stack.enter_context(request.getfixturevalue("kafka").broker(config))
            admin = stack.enter_context(pabal.Admin(broker.bootstrap_servers))
            settings = {
                "bootstrap_servers": f"127.0.0.1:{port}",
                "security_protocol": "SASL_PLAINTEXT",
                "sasl_mechanism": "PLAIN",
                "sasl_username": "ann",
                "sasl_password": "secret",
            }
        admin.create_topic("orders")
        admin.create_acls(RIGHTS)
        if request.param == "kafka":
            await_applied_at(broker.port)
        yield admin, settings


def test_everyday_tasks_by_keyboard_alone(page, secured):
    admin, settings = secured
    with pabal.Producer(**settings) as producer:
        producer.send_many("orders", [b'{"amount": %d}' % one for one in range(100)]).result()
    admin.alter_group_offsets("billing", {("orders", 0): 100})
    with pabal.Console(**settings) as console:
        visit(page, console)
        for link in ("orders", "Records"):
            press(page, "link", link)
        type_into(page, "Filter", "amount == 42\n")
        expect(page.locator("main")).to_contain_text("1 match in 100 records")

        press(page, "summary", "Send a record")
        type_into(page, "Value", '{"amount": 1.10}')
        press(page, "button", "Send")
        expect(page.get_by_role("status")).to_contain_text("offset 100")

        for link in ("Settings", "retention.ms"):
            press(page, "link", link)
        type_into(page, "New value", "86400000\n")
        eventually(
            lambda: admin.describe_configs("topic", "orders")["retention.ms"].value == "86400000"
        )

        for link in ("Groups", "billing"):
            press(page, "link", link)
        press(page, "button", "Preview")
        press(page, "button", "Reset to these offsets")
        eventually(lambda: admin.list_group_offsets("billing") == {("orders", 0): 0})

        press(page, "link", "Security")
        expect(page.locator("main")).to_contain_text("not authorized for DESCRIBE on the cluster")


def test_a_kill_moves_the_leaders_and_becomes_a_test(page):
    with pabal.Cluster(brokers=3) as cluster:
        with cluster.admin() as admin:
            admin.create_topic("orders", replicas=[[1, 2]])
        visit(page, cluster.console())
        tile = page.get_by_title("orders-0: in sync").element_handle()
        page.get_by_role("group", name="Broker 1").get_by_text("Kill").click()
        page.wait_for_function("tile => tile.isConnected && tile.matches('.leader')", arg=tile)
        expect(page.locator("pre.test")).to_contain_text("is_served_by(cluster, {0, 2})")
        page.get_by_text("Copy as test").click()
        expect(page.get_by_role("status")).to_contain_text("Copied")
    program = {}
    exec(page.evaluate("navigator.clipboard.readText()"), program)
    program["test_faults"]()


def test_records_stay_text_and_numbers_stay_exact(page, cluster):
    numbers = b'{"id": 9223372036854775807, "price": 1.10, "huge": 1e400}'
    large = b'{"text": "%s"}' % (b"x" * 5_000_000)
    cluster.create_topic("odd", config={"max.message.bytes": 2**23})
    with cluster.producer(max_request_size=2**23) as producer:
        producer.send("odd", MARKUP + "\u202e\x1b", key=MARKUP, headers=[(MARKUP, b"\xff")])
        producer.send_many("odd", [numbers, large]).result()
    with cluster.admin() as admin:
        admin.alter_group_offsets(MARKUP, {("odd", 0): 1})
    console, main = cluster.console(), page.locator("main")
    visit(page, console, "groups")
    page.get_by_role("link", name=MARKUP).first.click()
    expect(page.locator("h1")).to_have_text(MARKUP)
    visit(page, console, "topics/odd/records/0/0")
    for text in (MARKUP + "\\u202e\\x1b", "\\xff"):
        expect(main).to_contain_text(text)
    assert page.evaluate("[window.ran, document.images.length]") == [None, 0]
    visit(page, console, "topics/odd/records/0/1")
    expect(main).to_contain_text('"id": 9223372036854775807, "price": 1.10, "huge": 1e400')
    visit(page, console, "topics/odd/records/0/2")
    expect(main).to_contain_text("Only the first 64 KiB")
    with page.expect_download() as download:
        page.get_by_role("button", name="Download").click()
    assert download.value.path().read_bytes() == large


def test_typed_text_and_focus_outlast_a_change_of_the_page(page, cluster):
    visit(page, cluster.console(), "topics")
    page.locator("summary", has_text="Create").click()
    name = page.get_by_role("textbox", name="Name")
    name.fill("half typed")
    cluster.create_topic("late-comer")
    expect(page.get_by_role("link", name="late-comer")).to_be_visible()
    expect(name).to_have_value("half typed")
    expect(name).to_be_focused()


def test_a_double_click_acts_once_and_a_sent_form_is_cleared(page, cluster):
    visit(page, cluster.console())
    controls = page.get_by_role("group", name="Broker 0")
    controls.get_by_text("Pause").focus()
    page.keyboard.press("Enter")
    expect(controls.get_by_text("Resume")).to_be_visible()
    expect(controls).to_be_focused()  # Not its new button, which a second Enter would press.
    controls.get_by_text("Resume").click()
    controls.get_by_text("Kill").wait_for()
    controls.get_by_text("Stop").hover()
    page.mouse.down(click_count=2)  # The second half of a double click, on a button that is new.
    page.mouse.up(click_count=2)
    page.get_by_text("Advance the clock").click()
    page.get_by_label("Minutes").fill("1")
    page.keyboard.press("Enter")
    expect(page.get_by_label("Minutes")).to_have_value("60")
    assert "stop()" not in page.locator("pre.test").inner_text()


# No page arrives afterwards. Playwright's routes can miss a request that follows at once.
COUNTING_ACTIONS = """() => {
    const send = window.fetch;
    window.actions = 0;
    window.fetch = (address, options) => {
        if (String(address).endsWith("page")) return new Promise(() => {});
        if (String(address).endsWith("action")) window.actions += 1;
        return send(address, options);
    };
}"""


def press_twice(page, console, address, fold, button, **typed):
    """Presses Enter again when the answer has come but no page has, and once more after that."""
    page.goto("about:blank")  # Otherwise the page of the previous form could still arrive.
    visit(page, console, address)
    page.evaluate("performance.now = () => 0")  # On a slow machine, too, presses follow at once.
    if fold:
        page.locator("summary", has_text=fold).click()
    target = page.get_by_role("button", name=button, exact=True)
    form = page.locator("form[data-action]").filter(has=target)
    for name, text in typed.items():
        form.locator(f"[name={name}]").fill(text)
    fields = form.locator("input")
    (fields.first if fields.count() else target).focus()
    page.keyboard.press("Escape")
    page.evaluate(COUNTING_ACTIONS)
    page.keyboard.press("Enter")
    page.keyboard.press("Enter")
    expect(page.locator(".outcome .good")).to_be_visible()
    page.keyboard.press("Enter")
    assert page.evaluate("actions") == 1, button


def test_enter_twice_acts_once_on_every_form(page, cluster):
    console, topic = cluster.console(), "topics/orders"
    press_twice(page, console, "topics", "Create", "Create", name="orders")
    press_twice(page, console, f"{topic}/records", "Send a record", "Send", key="a", value="100")
    press_twice(page, console, f"{topic}/records/0/0", "Edit and send", "Send", value="200")
    press_twice(page, console, f"{topic}/records/0/0", None, "Send again")
    assert cluster.topic("orders").read().values == [100, 200, 100]
    press_twice(page, console, f"{topic}/settings?edit=retention.ms", None, "Save", value="30d")
    assert int(cluster.topic("orders").config["retention.ms"]) == 30 * 86_400_000
    cluster.group("billing").reset("orders", to="latest")
    press_twice(page, console, "groups/billing/reset?to=0", None, "Reset to these offsets")
    press_twice(page, console, "groups/billing", None, "Delete group", confirm="billing")
    press_twice(page, console, topic, "Add partitions", "Add partitions", total="2")
    press_twice(page, console, topic, "Empty", "Empty", confirm="orders")
    press_twice(page, console, topic, "Delete", "Delete", confirm="orders")
    press_twice(page, console, "", "Advance the clock", "Advance", minutes="1")
    press_twice(page, console, "", "Delay the network", "Delay", seconds="0.001")
    press_twice(page, console, "", "Add a broker", "Add")
    assert len(cluster.brokers) == 2


def test_a_second_tap_does_not_press_the_button_of_the_next_page(page, cluster):
    orders = cluster.create_topic("orders")
    orders.write(["tea"])
    visit(page, cluster.console(), "topics/orders/records/0/0")
    page.evaluate("performance.now = () => 0")
    sent = []
    page.route("**/action", lambda route: (sent.append(route), route.continue_()))
    for _ in range(2):
        page.get_by_role("button", name="Send again").click()
        expect(page.locator("main")).to_contain_text("Partition 0, offset 1")
    page.get_by_role("link", name="Previous").click()
    expect(page.locator("main")).to_contain_text("Partition 0, offset 0")
    page.unroute("**/action")
    assert (len(sent), orders.count()) == (1, 2)


def test_a_changed_field_is_previewed_before_it_is_reset_to(page, cluster):
    cluster.create_topic("orders").write(range(3))
    cluster.group("billing").reset("orders", to=1)
    visit(page, cluster.console(), "groups/billing/reset?to=earliest")
    expect(page.locator("main")).to_contain_text("Moves toearliest")
    page.get_by_label("Move to").fill("latest")
    press(page, "button", "Reset to these offsets")
    expect(page.locator("main")).to_contain_text("Moves tolatest")
    assert cluster.admin().list_group_offsets("billing") == {("orders", 0): 1}


def test_no_list_of_the_search_is_cut_off(page, cluster):
    cluster.create_topic("orders")
    visit(page, cluster.console(), "topics/orders/records")
    expect(page.get_by_label("Debezium")).to_be_visible()
    lacking = """lists => lists.map(list => {
        const copy = list.cloneNode(true);
        copy.style.cssText = "position: absolute; width: auto; max-width: none";
        list.after(copy);
        const pixels = copy.offsetWidth - list.offsetWidth;
        copy.remove();
        return pixels;
    })"""
    assert max(page.locator("[data-go] select").evaluate_all(lacking)) <= 0


def test_a_lost_answer_is_not_taken_for_a_failure(page, cluster):
    visit(page, cluster.console(), "topics")
    page.route("**/action", lambda route: (route.fetch(), route.abort()), times=1)
    page.locator("summary", has_text="Create").click()
    type_into(page, "Name", "orders\n")
    expect(page.get_by_role("status")).to_contain_text("may have been done")
    assert "orders" in cluster.topics()


def test_a_new_page_begins_at_its_top_and_back_returns_to_the_place(page, cluster):
    for number in range(30):
        cluster.create_topic(f"topic-{number:02}")
    page.set_viewport_size({"width": 800, "height": 300})
    visit(page, cluster.console(), "topics")
    last = page.get_by_role("link", name="topic-29")
    last.click()
    expect(page.locator("h1")).to_have_text("topic-29")
    assert page.evaluate("scrollY") == 0
    page.go_back()
    expect(last).to_be_in_viewport()


def test_the_page_says_when_it_is_not_live(page, cluster):
    console = cluster.console()
    page.goto(console.url.partition("#")[0])
    expect(page.get_by_role("alert")).to_contain_text("with its token")
    page.goto(console.url)
    expect(page.locator("h1")).to_have_text("Overview")
    assert "token" not in page.url
    page.goto(f"{console.url}-of-an-earlier-console")
    page.get_by_role("link", name="Groups", exact=True).click()
    expect(page.locator("h1")).to_have_text("Groups")
    console.close()
    expect(page.get_by_role("alert")).to_contain_text("is it still running?")


def test_pages_are_accessible_and_fit_a_phone(page):
    addresses = {
        "": "Brokers up",
        "topics": "flights",
        "topics/flights": "billing",
        "topics/flights/records": "Offset",
        "topics/arrivals/keys": "Hot keys",
        "topics/flights/settings?edit=retention.ms": "New value",
        "groups": "nightly-report",
        "groups/nightly-report/reset?to=latest": "Skipped",
        "brokers": "Quorum",
    }
    with airport() as demo:
        console = demo.console()
        visit(page, console)
        page.evaluate(Axe().axe_script)  # Once, because `Axe.run` would load it for each page.
        for number, (address, text) in enumerate(addresses.items()):
            visit(page, console, address)
            expect(page.locator("main")).to_contain_text(text, ignore_case=True)
            expect(page.locator(".pending")).to_have_count(0)
            page.emulate_media(color_scheme=["light", "dark"][number % 2], reduced_motion="reduce")
            page.set_viewport_size({"width": 390, "height": 800})
            assert page.evaluate("document.documentElement.scrollWidth") <= 390, address
            violations = page.evaluate(FIND_VIOLATIONS)
            assert [one for one in violations if one["impact"] in ("serious", "critical")] == []
