"""The one list of intended differences between the CQL of Helenus and that of Cassandra.

Each entry quotes its item on the manual's page of differences, and expected_failures.txt names the
entries. tests/e2e/test_random_statements.py checks both. An entry has a rule if random statements
can show the difference. Keep the rules narrow, because they hide whatever they match.
"""

import collections
import re

# A difference that random statements found. `statement`, `schema` and the earlier `writes` are text
# with the bound values in place. `theirs` and `ours` are the responses to the statement, and
# `is_of_data` is true if the data differs after it. `unpaged` is Cassandra's response to a paged
# statement without paging.
Case = collections.namedtuple(
    'Case', 'version statement theirs ours unpaged is_of_data schema writes')
Entry = collections.namedtuple('Entry', 'manual rule', defaults=[None])

INTERNAL_ERROR = (r'^error (ServerError|\w+Failure 0x1[35]|\w+Timeout)|NullPointerException|'
                  r'Invalid value for the paging state|^a page of')
NULL_BOUND = r'DELETE [^;]*\b[ck]\d+ [<>]=? null'
EMPTY = r'\b0x\b|""'
REFUSED = r'^error (Invalid|FunctionFailure)'


def has(text, pattern):
    return re.search(pattern, text, re.M) is not None


def both_answer(c):
    return not has(c.theirs + '\n' + c.ours, '^(error|broken)')


def is_select(c):
    return has(c.statement, '^SELECT') and both_answer(c)


def is_transactional(c):
    return 'transactional_mode' in c.schema


def descending(c):
    return re.findall(r'(\w+) DESC', c.schema)


def null_bound(c):
    if has(c.statement, '^SELECT.* [<>]=? null'):
        return has(c.theirs, 'Key may not be empty|one partition at a time') and '0 rows' in c.ours
    return has(c.statement, NULL_BOUND) and 'Invalid null value' in c.ours


def short_tuple(c):
    return has(c.statement, r'\) (= |IN \(|[<>]=? 0x\b)') and 'Invalid null value' in c.ours


def unused_null(c):
    return (has(c.statement, r'IN (\(\)|\[\])|IN \(.*unset.*FILTERING')
            and has(c.ours, r'Invalid (null|unset) value|\(0\)')
            or 'INDEX' in c.schema and 'Unsupported null value' in c.ours
            or has(c.statement, '>.*<|<.*>|BETWEEN') and 'null value of timestamp' in c.ours)


def deleted_counter(c):
    return ' counter' in c.schema and 'DELETE' in c.writes and both_answer(c)


def internal_error(c):
    if not has(c.theirs, INTERNAL_ERROR) or has(c.ours, INTERNAL_ERROR + '|^broken'):
        return False
    if has(c.statement, NULL_BOUND):
        return False
    # A write that Cassandra fails must not change data here, unless it is known to be valid.
    return not c.is_of_data or (
        'WriteTimeout' in c.theirs or is_transactional(c) or 'COMPACT' in c.schema
        or has(c.statement, r'\+=? unset|, \w+\) [<>]=? \([^,]+\)'))


def invalid_condition(c):
    return has(c.statement, r'\bIF\b') and has(
        c.ours, "negative list index|comparison with|'unset' value in condition|element access")


def invalid_but_not_applied(c):
    return has(c.statement, r'\bIF\b') and not c.is_of_data and any(
        has(a, REFUSED) and (has(b, '^  false') or 'TRANSACTION' in c.statement
                             and not has(b, '^(error|broken)'))
        for a, b in ((c.theirs, c.ours), (c.ours, c.theirs)))


def empty_in_list(c):
    return has(c.statement, r'IN \[[^\]]*\b0x\b') and not has(c.ours, '^error')


def null_in_filter(c):
    return has(c.statement, r'^SELECT.* IN [(\[].*null.*FILTERING') and not has(c.ours, '^error')


def empty_json(c):
    return '""' in c.statement and has(c.ours, r'Expected .* bytes? .*\(0\)')


def index_order(c):
    if 'INDEX' in c.schema and has(c.theirs, 'Multi-column slice restrictions|Unsupported null'):
        return True
    if "'sai'" in c.schema and has(c.ours, 'cannot be restricted|use ALLOW FILTERING'):
        return any(has(c.statement, rf'{name} [<>]') for name in descending(c))
    return (is_select(c) or 'The floor function' in c.ours) and any(
        has(c.statement, rf'\b{name} ([<>=]|IN|BETWEEN|CONTAINS)') and (
            has(c.schema, rf'{name} inet') or has(c.statement + c.writes, EMPTY))
        for name in re.findall(r"(\w+)\)+ USING 'sai'", c.schema))


def expired_insert(c):
    return (is_select(c) and '--@ now' in c.statement and not has(c.statement, r'SELECT \*')
            and has(c.schema + c.writes, r'default_time_to_live|INSERT[^;]* TTL (int:)?[1-9]'))


def early_months(c):
    return is_select(c) and has(c.statement, r'\d(mo|y)\b') and has(c.ours, r'day -\d{6}|"(15|00)')


def compact_storage(c):
    return 'COMPACT STORAGE' in c.schema and (
        has(c.theirs, 'column name column1|in order to delete non static columns')
        or "'column1'" in c.theirs and not c.is_of_data
        or ' JSON ' in c.statement and has(c.schema, r'^CREATE TABLE (?!.* v0 ).*COMPACT'))


def list_in_conditional(c):
    return (' IF ' in c.statement or is_transactional(c)) and not has(c.ours, '^error') and (
        has(c.theirs, 'a list which is null')
        or c.is_of_data and has(c.statement, r'BATCH|IF s\d|TRANSACTION') and any(
            has(c.statement, rf'{name} -') for name in re.findall(r'(\w+) list<', c.schema)))


def stale_index(c):
    return is_select(c) and len(c.theirs) != len(c.ours) and any(
        f'{name} CONTAINS' in c.statement and has(c.schema, rf'{name} (list|map)<')
        for name in re.findall(r'INDEX .*\((\w+)\)+;', c.schema))


def cql6(c):
    return 'on frozen map column' in c.theirs


def cql5(c):
    if c.version == 5 or c.is_of_data:
        return False
    return (has(c.statement, '^SELECT.* [<>]=? null') and 'Invalid null value' in c.theirs
            or has(c.statement, rf'token\(.*\) <?=? (bigint:)?{-2**63} AND')
            or ' static' in c.schema and all(has(a, '^  false') for a in (c.theirs, c.ours)))


def negations(c):
    return c.version == 6 and both_answer(c) and ('NOT CONTAINS' in c.statement or any(
        has(c.statement, rf'{name} (NOT IN|!=)') for name in descending(c)))


def transactions_refuse(c):
    return has(c.statement, 'TRANSACTION|unset|UNSET') and c.version == 6 and has(
        c.ours, 'multiple updates to the same key|Slice conditions .* durations|value constraint|'
                'has to be specified|Invalid null value for column')


def transactions_accept(c):
    return is_transactional(c) and not has(c.ours, '^error') and (
        has(c.theirs, 'unsupported with Accord|must select a single partition|cannot span multiple|'
                      'Element selection not supported|comparison with an empty')
        or 'multiple updates' in c.theirs and c.schema.count(' static') > 1
        or has(c.statement, 'UNSET|unset') and 'Not enough bytes' in c.theirs
        or has(c.statement, r'\b[xy]\.') and 'SyntaxError' in c.theirs)


def transactional_conditions(c):
    if not is_transactional(c) or not both_answer(c):
        return False
    if has(c.statement, r'\b[sn]\d+ [-+]= [^;]* WHERE [^;]*\bc0'):
        return True
    if is_select(c):
        return has(c.statement, r'\bp\d IN ') and len(c.theirs) < len(c.ours)
    if 'TRANSACTION' in c.statement:
        return has(c.statement, r' IF .*[xy]\.(\w+[\[.]|[pck]).* THEN') and has(
            c.statement + c.writes, EMPTY + "|''")
    if has(c.statement, r' IF .* IN [(\[].*(\{\}|\[\])| IF .*; .* IF '):
        return True
    on_static = r' IF [^;]*\b[sn]\d|(WHERE|INTO)((?!\bc0)[^;])* IF (NOT )?EXISTS'
    return ' static' in c.schema and has(c.statement, on_static)


INTENDED = {
    'cdc': Entry('`cdc = true` is refused'),
    'decimal-keys': Entry('the row shows the newer form'),
    'virtual-order': Entry('virtual tables are returned in token order'),
    'deleted-counter': Entry('starts again from zero', deleted_counter),
    'custom-types': Entry('custom types appear as blobs'),
    'sasi': Entry('LIKE accepts at most 64 words'),
    'vectors': Entry('A vector of zeros is rejected'),
    'large-indexed-values': Entry('accepts values larger than 64 KiB'),
    'late-ttl': Entry('A TTL may end after 19 January 2038'),
    'superusers': Entry("Only a superuser can grant or revoke a superuser's role"),
    'cidr': Entry('are checked at login'),
    'roles-and-masks': Entry('differ in a few other details'),
    'null-bound': Entry('A DELETE with a null range bound is rejected', null_bound),
    'short-tuple': Entry('A bound tuple with missing fields is rejected', short_tuple),
    'unused-null': Entry('even if the statement names no rows', unused_null),
    'future-timestamp': Entry('A write with a timestamp far in the future'),
    'null-in-key': Entry('A list with a null element is rejected as a partition key'),
    'empty-in-list': Entry('An empty value in a list that is bound to `IN ?`', empty_in_list),
    'unset-field': Entry('An unset field in a literal',
                         lambda c: both_answer(c) and has(c.statement, r'\w: unset')),
    'null-in-filter': Entry('A null in the IN of a filter matches nothing', null_in_filter),
    'absent-fields': Entry('returns the added field as null'),
    'tuple-literal': Entry('A string or number is rejected as a tuple',
                           lambda c: 'cannot be read from a text' in c.ours),
    'empty-json': Entry('An empty JSON string is rejected', empty_json),
    'internal-errors': Entry('Where Cassandra fails with an internal error', internal_error),
    'messages': Entry('may report different mistakes'),
    'warnings': Entry('Some warnings differ'),
    'invalid-condition': Entry('An invalid condition is always rejected', invalid_condition),
    'not-applied': Entry('whose condition is false', invalid_but_not_applied),
    'map-conditions': Entry('compares by the type of the map\'s values'),
    'conditional-lists': Entry('always see the current list', list_in_conditional),
    'stale-index': Entry('finds every row whose list or map', stale_index),
    'timeuuid-type': Entry('described as `timeuuid`'),
    'calendar': Entry('Gregorian calendar for all dates', early_months),
    'views': Entry('A view always has the rows of its base table'),
    'duplicate-keys': Entry('If a map literal repeats a key'),
    'paging': Entry('Paging never changes the rows',
                    lambda c: both_answer(c) and c.unpaged == c.ours),
    'index-order': Entry('returns the same rows as filtering', index_order),
    'expired-insert': Entry('whichever columns are selected', expired_insert),
    'compact-storage': Entry('work in all COMPACT STORAGE tables', compact_storage),
    'cql6': Entry('is accepted, although Cassandra 5.0 rejects it', cql6),
    'cql5': Entry('keep their results, messages and bind variable names', cql5),
    'negations': Entry('`NOT CONTAINS` never matches a null collection', negations),
    'transactions-refuse': Entry('Transactions reject what Cassandra 6', transactions_refuse),
    'transactions-accept': Entry('accept every consistency level', transactions_accept),
    'transactional-conditions': Entry('as they do in other tables', transactional_conditions),
}


def name_of(case):
    """Returns the name of the intended difference that explains a case, or None."""
    return next((name for name, e in INTENDED.items() if e.rule and e.rule(case)), None)


def normalized(answer, version):
    """A response without the sign of NaN, and without what `warnings`, `timeuuid-type`,
    `absent-fields` and `cql5` allow to differ."""
    answer = re.sub(r'warning: (This write lost|Aggregation query).*\n|0x[0-9a-f]+ (?=\(nan)', '',
                    answer)
    answer = re.sub(r"custom '[\w.]+LegacyTimeUUIDType'", 'timeuuid', answer)
    answer = answer.replace(' absent', ' null')
    if version == 6:
        answer = re.sub(r"(?<=  bind )\S+ '.*' |  partition key .*\n", '', answer)
    return answer
