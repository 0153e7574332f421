"""The rules of consistency_table.py, without any cluster: they agree with what the levels mean, and
that check can fail."""

import pytest

import consistency_table as table


def test_rules_agree_with_themselves():
    assert table.self_check() > 1000


def test_rules_notice_a_slip(monkeypatch):
    """The self-check fails for each of some rules made wrong."""
    right = table.expected
    slips = {
        'quorum of one datacenter': lambda o, l, r, live,
        d: right(o, 'LOCAL_QUORUM' if l == 'QUORUM' else l, r, live, d),
        'half is enough': lambda o, l, r, live, d: table.OK if l == 'LOCAL_QUORUM'
        and 2 * live.get(d, 0) >= r.get(d, 9) else right(o, l, r, live, d),
        'ANY needs a replica': lambda o, l, r, live,
        d: right(o, 'ONE' if l == 'ANY' else l, r, live, d),
        'any datacenter for LOCAL_ONE': lambda o, l, r, live,
        d: right(o, 'ONE' if l == 'LOCAL_ONE' else l, r, live, d),
        'EACH_QUORUM is QUORUM': lambda o, l, r, live,
        d: right(o, 'QUORUM' if l == 'EACH_QUORUM' else l, r, live, d),
        'one short': lambda o, l, r, live, d: right(o, 'TWO' if l == 'THREE' else l, r, live, d),
    }
    for name, slip in slips.items():
        monkeypatch.setattr(table, 'expected', slip)
        with pytest.raises(AssertionError):
            table.self_check()
            pytest.fail(f'not noticed: {name}', pytrace=False)
