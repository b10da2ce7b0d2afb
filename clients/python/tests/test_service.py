"""The README's test of a service that loses its lock."""

from queue import Queue
from threading import Thread


def test_scheduler_stops_and_leads_again(quorate):
    events = Queue()

    def schedule(leadership):
        events.put(leadership.token)
        leadership.wait_until_lost()
        events.put("stopped")

    with quorate.client().candidate("/leaders/cron") as candidate:
        Thread(target=candidate.run, args=[schedule]).start()
        first_token = events.get(timeout=30)
        quorate.end_sessions()
        assert events.get(timeout=30) == "stopped"
        assert events.get(timeout=30) > first_token
