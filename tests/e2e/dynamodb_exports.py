"""Writes exports of Amazon DynamoDB, as "DynamoDB table export output format" in its developer
guide describes them. Items are those of boto3's client layer, such as {'p': {'S': 'a'}}.

    table = Table(directory, 'Orders', keys=['p'])
    table.full(items)
    table.incremental([(None, inserted), (old, new), (deleted, None)])

    helenus-migrate --dynamodb-export DIRECTORY HOST
"""

import base64
import datetime
import gzip
import hashlib
import json
import pathlib
import uuid

START = datetime.datetime(2026, 3, 1, 12, 0, 0, 28000, datetime.UTC)


def md5(content):
    return base64.b64encode(hashlib.md5(content).digest()).decode()


def line_of(record):
    """A record that is bytes is written as it is."""
    if isinstance(record, bytes):
        return record + b'\n'
    return json.dumps(record, separators=(',', ':'), ensure_ascii=False,
                      default=lambda binary: base64.b64encode(binary).decode()).encode() + b'\n'


def time_at(minute):
    time = START + datetime.timedelta(minutes=minute)
    return time.isoformat(timespec='milliseconds').replace('+00:00', 'Z')


def write_manifest(path, content):
    path.write_bytes(content)
    path.with_suffix('.md5').write_text(md5(content))


class Table:
    """A table at Amazon whose exports go below `root`, which stands for a prefix in a bucket. Times
    are minutes after START. Each export begins where the last one ended, unless told otherwise.
    `summary` replaces members of manifest-summary.json."""

    def __init__(self, root, name, keys, table_id=None):
        self.root, self.name, self.keys = pathlib.Path(root), name, keys
        self.id = table_id or str(uuid.uuid5(uuid.NAMESPACE_OID, name))
        self.arn = f'arn:aws:dynamodb:us-east-1:123456789012:table/{name}'
        self.minute = self.count = 0

    def full(self, items, files=4, at=None, **summary):
        """Returns the export's folder."""
        self.minute = self.minute if at is None else at
        records = [item if isinstance(item, bytes) else {'Item': item} for item in items]
        return self.write(records, files, {'version': '2020-06-30',
                                           'exportTime': time_at(self.minute), **summary})

    def incremental(self, changes, files=2, period=None, view='NEW_AND_OLD_IMAGES', **summary):
        """changes: the old and the new item of each key that has changed, or None for either.
        Returns the export's folder."""
        since, self.minute = period or (self.minute, self.minute + 15)
        written_us = int(START.timestamp() + 60 * self.minute - 1) * 10**6
        records = [{'Metadata': {'WriteTimestampMicros': {'N': str(written_us)}},
                    'Keys': {name: (old or new)[name] for name in self.keys},
                    **({'OldImage': old} if old and view == 'NEW_AND_OLD_IMAGES' else {}),
                    **({'NewImage': new} if new else {})} for old, new in changes]
        return self.write(records, files, {
            'version': '2023-08-01', 'exportFromTime': time_at(since),
            'exportToTime': time_at(self.minute), 'outputView': view,
            'exportType': 'INCREMENTAL_EXPORT', **summary})

    def write(self, records, files, summary):
        self.count += 1
        export_id = f'0{1772366400000 + self.count}-{self.id[:8]}'
        folder = f'AWSDynamoDB/{export_id}'
        # Incremental exports share one folder of data.
        data = 'AWSDynamoDB/data' if 'exportToTime' in summary else f'{folder}/data'
        for each in folder, data:
            (self.root / each).mkdir(parents=True, exist_ok=True)
        listed = []
        for i in range(files):
            share = records[i * len(records) // files:(i + 1) * len(records) // files]
            key = f'{data}/{export_id}-{i}.json.gz'
            content = gzip.compress(b''.join(map(line_of, share)), 6, mtime=0)
            (self.root / key).write_bytes(content)
            listed.append({'itemCount': len(share), 'md5Checksum': md5(content),
                           'etag': f'{hashlib.md5(content).hexdigest()}-1',
                           'dataFileS3Key': f'exports/{key}'})
        (self.root / folder / '_started').touch()
        write_manifest(self.root / folder / 'manifest-files.json', b''.join(map(line_of, listed)))
        write_manifest(self.root / folder / 'manifest-summary.json', json.dumps({
            'exportArn': f'{self.arn}/export/{export_id}', 'startTime': time_at(self.minute + 1),
            'endTime': time_at(self.minute + 6), 'tableArn': self.arn, 'tableId': self.id,
            's3Bucket': 'bucket', 's3Prefix': 'exports', 's3SseAlgorithm': 'AES256',
            's3SseKmsKeyId': None, 'manifestFilesS3Key': f'exports/{folder}/manifest-files.json',
            'billedSizeBytes': 0, 'itemCount': len(records), 'outputFormat': 'DYNAMODB_JSON',
            **summary}).encode())
        return self.root / folder

    def described(self, **members):
        """The output of `aws dynamodb describe-table`. members: KeySchema, AttributeDefinitions,
        the indexes and whatever else the table has."""
        return json.dumps({'Table': {
            'TableName': self.name, 'TableArn': self.arn, 'TableId': self.id,
            'TableStatus': 'ACTIVE', 'CreationDateTime': '2024-05-06T07:08:09.123000+00:00',
            'ProvisionedThroughput': {'NumberOfDecreasesToday': 0, 'ReadCapacityUnits': 0,
                                      'WriteCapacityUnits': 0},
            'BillingModeSummary': {'BillingMode': 'PAY_PER_REQUEST'},
            'TableSizeBytes': 0, 'ItemCount': 0, **members}}, indent=4, ensure_ascii=False) + '\n'
