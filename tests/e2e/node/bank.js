// Transactions: ada's 100 go to bob in steps of 30, as long as they last.
//
//   node bank.js PORT HOST      prints "ok" at the end, or fails
'use strict';
const assert = require('assert');
const cassandra = require('cassandra-driver');

const [port, host] = process.argv.slice(2);
const MOVE = `BEGIN TRANSACTION
  LET payer = (SELECT balance FROM bank.accounts WHERE name = :payer); SELECT payer.balance;
  IF payer.balance >= :amount THEN UPDATE bank.accounts SET balance -= :amount WHERE name = :payer;
                                   UPDATE bank.accounts SET balance += :amount WHERE name = :payee;
  END IF COMMIT TRANSACTION`;

async function main() {
  const client = new cassandra.Client({
    contactPoints: [`${host}:${port}`],
    localDataCenter: 'us-east',
    protocolOptions: { port: Number(port) },
    socketOptions: { readTimeout: 30000, connectTimeout: 30000 },
    queryOptions: { prepare: true },
  });
  const query = 'INSERT INTO bank.accounts (name, balance) VALUES (?, ?)';
  await client.batch([{ query, params: ['ada', 100] }, { query, params: ['bob', 0] }]);
  for (const had of [100, 70, 40, 10, 10]) {
    const answer = await client.execute(MOVE, { payer: 'ada', payee: 'bob', amount: 30 });
    assert.strictEqual(answer.first()['payer.balance'], had);
  }
  await client.shutdown();
  console.log('ok');
}

main().catch(e => {
  console.log(e, e.innerErrors);
  process.exit(1);
});
