"""The overview's busiest clients in a browser."""

from playwright.sync_api import expect

from tests.support.clients.console_browser import MARKS

pytestmark = MARKS


def test_a_disconnected_client_is_listed_and_its_id_stays_text(screen, site):
    client_id = "<img src=x onerror=alert(1)>"
    site.rpk("topic", "list", "-X", f"globals.kafka_protocol_request_client_id={client_id}")
    screen.open("overview")
    expect(screen.column("Busiest clients", 1).filter(has_text=client_id)).to_have_count(1)
    screen.audit()
