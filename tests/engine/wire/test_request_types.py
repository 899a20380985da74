from tools import request_types


def test_the_request_types_match_the_message_table():
    assert request_types.PATH.read_text(encoding="utf-8") == request_types.stub(), "run `make reference`"
