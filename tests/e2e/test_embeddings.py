"""Texts found by their meaning: embeddings of a real model in a vector column, and ORDER BY … ANN
OF. Needs onnxruntime, tokenizers and huggingface_hub, which fetches the model by its name."""

import re
import struct
import subprocess

import pytest

from pages import MANUAL, block, python_with

MODEL = 'Xenova/all-MiniLM-L6-v2'
TEXTS = ('A cat sleeps on the warm windowsill.', 'The kitten chased a ball of wool.',
         'Dogs need a walk every day.', 'The central bank raised interest rates again.',
         'Shares fell after the quarterly report.', 'Inflation makes bread more expensive.',
         'The rocket reached orbit after nine minutes.', 'Astronomers photographed a black hole.',
         'The probe landed on the far side of the moon.', 'Knead the dough and let it rest.',
         'Season the soup with thyme and pepper.', 'Roast the vegetables until they are brown.')
QUESTIONS = {'pets at home': {0, 1, 2}, 'money and markets': {3, 4, 5},
             'space exploration': {6, 7, 8}, 'how to cook dinner': {9, 10, 11}}


@pytest.fixture(scope='module')
def embed():
    """Makes a unit vector of 384 numbers of each text."""
    runtime = pytest.importorskip('onnxruntime')
    tokenizers = pytest.importorskip('tokenizers')
    hub = pytest.importorskip('huggingface_hub')
    import numpy
    path = hub.hf_hub_download(MODEL, 'tokenizer.json')
    tokenizer = tokenizers.Tokenizer.from_file(path).compile()
    session = runtime.InferenceSession(hub.hf_hub_download(MODEL, 'onnx/model.onnx'))

    def one(text):
        encoded = tokenizer.encode(text, padding=None)
        ids = numpy.array([encoded.ids], dtype=numpy.int64)
        tokens = session.run(None, {'input_ids': ids, 'attention_mask': numpy.ones_like(ids),
                                    'token_type_ids': numpy.zeros_like(ids)})[0][0]
        mean = tokens.mean(axis=0)
        return mean / numpy.linalg.norm(mean)

    return one


@pytest.mark.long
def test_texts_by_meaning(node, embed):
    node.start()
    c = node.connect()
    c.query("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': 1}")
    c.query('CREATE TABLE k.texts (id int PRIMARY KEY, body text, meaning vector<float, 384>)')
    c.query("CREATE INDEX ON k.texts (meaning) USING 'sai'")

    def packed(vector):
        return struct.pack('>384f', *vector)
    vectors = [embed(text) for text in TEXTS]
    for i, text in enumerate(TEXTS):
        c.query('INSERT INTO k.texts (id, body, meaning) VALUES (?, ?, ?)',
                [struct.pack('>i', i), text.encode(), packed(vectors[i])])
    for question, wanted in QUESTIONS.items():
        asked = embed(question)
        rows = c.query(f'SELECT id FROM k.texts ORDER BY meaning ANN OF ? LIMIT {len(wanted)}',
                       [packed(asked)]).rows
        found = [struct.unpack('>i', row[0])[0] for row in rows]
        nearest = sorted(range(len(TEXTS)), key=lambda i: -float(vectors[i] @ asked))
        assert found == nearest[:len(wanted)], question
        assert set(found) == wanted, question


@pytest.mark.long
@pytest.mark.timeout(900)
def test_program_to_copy(node, tmp_path):
    """The page's program with another port, and with the packages that pip installs today."""
    program = block((MANUAL / 'vector-search.md').read_text(), '# pip install')
    python = python_with(program.splitlines()[0].removeprefix('# '), tmp_path)
    node.start()
    program = program.replace("['127.0.0.1']", f"['127.0.0.1'], port={node.port}")
    done = subprocess.run([python, '-c', program], capture_output=True, text=True)
    print(done.stdout)
    assert done.returncode == 0, done.stderr
    first = re.findall(r'^\n.*\n[\d.]+  (.*)', done.stdout, re.M)
    assert [text.split()[1] for text in first] == ['cat', 'fell', 'probe', 'the', 'copy']
