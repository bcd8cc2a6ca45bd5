//! Transfers between raw accounts in many small regions that were split a moment ago: the client asks
//! for each region once and gives up after a few refusals, so leaders that keep moving show here.
use std::io::stdin;

use tikv_client::{RawClient, Result, TransactionClient};

use crate::{check, patient, same, Outcome};

const KEYS: u32 = 1024;
const ACCOUNTS: u32 = 100;
const TRANSFERS: u32 = 100;
const START_BALANCE: u32 = 100;

/// Keys that lie evenly between 0 and u32::MAX, so that each region gets its share of accounts.
fn spread(i: u32, count: u32) -> Vec<u8> {
    (i * (u32::MAX / count) + 1).to_be_bytes().to_vec()
}

/// Writes what makes regions split, and waits for a line of input that says that they have.
async fn split(client: &TransactionClient) -> Result<Outcome> {
    let mut txn = client.begin_optimistic().await?;
    for i in 0..KEYS {
        txn.put(i.to_be_bytes().to_vec(), vec![0; 4]).await?;
        txn.put(spread(i, KEYS), vec![0; 4]).await?;
    }
    txn.commit().await?;
    println!("WAIT");
    let mut line = String::new();
    Ok(stdin().read_line(&mut line).map(|_| ()).map_err(|error| error.to_string()))
}

async fn balance(client: &RawClient, account: u32) -> Result<u32> {
    let value = client.get(spread(account, ACCOUNTS)).await?.unwrap_or_default();
    Ok(value.try_into().map(u32::from_be_bytes).unwrap_or(u32::MAX))
}

async fn set(client: &RawClient, account: u32, balance: u32) -> Result<()> {
    client.put(spread(account, ACCOUNTS), balance.to_be_bytes().to_vec()).await
}

async fn transfer(client: &RawClient) -> Result<Outcome> {
    client.delete_range(..).await?;
    for account in 0..ACCOUNTS {
        set(client, account, START_BALANCE).await?;
    }
    for i in 0..TRANSFERS {
        let (from, to) = (i * 7 % ACCOUNTS, (i * 13 + 1) % ACCOUNTS);
        let amount = balance(client, from).await? / 2;
        set(client, from, balance(client, from).await? - amount).await?;
        set(client, to, balance(client, to).await? + amount).await?;
    }
    let mut sum = 0;
    for account in 0..ACCOUNTS {
        sum += balance(client, account).await?;
    }
    Ok(same(sum, ACCOUNTS * START_BALANCE))
}

pub async fn run(pd: Vec<String>) -> bool {
    let raw = RawClient::new_with_config(pd.clone(), patient()).await;
    let (raw, txn) = match (raw, TransactionClient::new_with_config(pd, patient()).await) {
        (Ok(raw), Ok(txn)) => (raw, txn),
        _ => {
            println!("FAIL open");
            return false;
        }
    };
    check("split", split(&txn)).await && check("transfer", transfer(&raw)).await
}
