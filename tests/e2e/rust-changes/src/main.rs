//! Follows a table with ScyllaDB's library as it comes, and prints each row of a change as JSON:
//!
//!     changes HOST PORT KEYSPACE.TABLE
//!
//! The table is (p int, c int, v int, s set<int>, PRIMARY KEY (p, c)): see ../test_changes_long.py.
use scylla::client::session_builder::SessionBuilder;
use scylla::value::CqlValue;
use scylla_cdc::consumer::{CDCRow, Consumer, ConsumerFactory};
use scylla_cdc::log_reader::CDCLogReaderBuilder;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

fn list(elements: &[CqlValue]) -> String {
    format!("{:?}", elements.iter().filter_map(CqlValue::as_int).collect::<Vec<_>>())
}

fn json(row: &CDCRow<'_>, column: &str) -> String {
    match row.get_value(column) {
        Some(CqlValue::Int(n)) => n.to_string(),
        Some(CqlValue::Set(elements)) => list(elements),
        _ => "null".to_string(),
    }
}

struct Printer;

#[async_trait::async_trait]
impl Consumer for Printer {
    async fn consume_cdc(&mut self, row: CDCRow<'_>) -> anyhow::Result<()> {
        println!(
            "[{}, {}, {}, {}, {}, {}, {}, {}]",
            row.operation.clone() as i8,
            json(&row, "p"),
            json(&row, "c"),
            json(&row, "v"),
            row.is_value_deleted("v"),
            json(&row, "s"),
            list(row.get_deleted_elements("s")),
            row.is_value_deleted("s")
        );
        Ok(())
    }
}

#[async_trait::async_trait]
impl ConsumerFactory for Printer {
    async fn new_consumer(&self) -> Box<dyn Consumer> {
        Box::new(Printer)
    }
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().collect();
    let (keyspace, table) = arguments[3].split_once('.').expect("KEYSPACE.TABLE");
    let node = format!("{}:{}", arguments[1], arguments[2]);
    let session = SessionBuilder::new().known_node(node).build().await?;
    let (_reader, done) = CDCLogReaderBuilder::new()
        .session(Arc::new(session))
        .keyspace(keyspace)
        .table_name(table)
        .start_timestamp(SystemTime::now().duration_since(UNIX_EPOCH)? - Duration::from_secs(30))
        .consumer_factory(Arc::new(Printer))
        .build()
        .await?;
    done.await
}
