-- Changes of tables that have rows.
create table numbers (n int primary key);
insert into numbers values (0),(1),(2),(3),(4),(5),(6),(7),(8),(9);
create table t (id int primary key auto_increment, a int, b varchar(40), c decimal(12, 3));
insert into t (a, b, c) select x.n + 10 * y.n + 100 * z.n, concat('row ', x.n, y.n, z.n), x.n / 7 + z.n from numbers x, numbers y, numbers z order by 1;
insert into t (a, b, c) select a + 1000, b, c * 2 from t order by id;
insert into t (a, b, c) select a + 2000, b, c * 3 from t order by id;
alter table t add index ia (a);
alter table t add unique index ua (a, id);
alter table t add index ib (b(5));
create index icb on t (c, b);
select count(*), sum(a), min(b), max(c) from t;
select id, a from t use index (ia) where a between 17 and 21 order by a, id;
select id, b, c from t use index (icb) where c > 20 order by c, b, id limit 5;
-- error 1062
alter table t add unique index ub (b);
alter table t add column d int not null default 7;
alter table t add column e varchar(10) default 'new' after a;
alter table t add column f datetime default '2020-02-29 12:00:00' first;
select * from t where id = 11;
select count(*) from t where d = 7 and e = 'new';
update t set d = id where id <= 100;
select sum(d) from t;
alter table t alter column d set default 9;
insert into t (a) values (-1);
select d, e, f from t where a = -1;
alter table t drop column e;
alter table t drop column f;
-- error 0 or 1193
set tidb_enable_change_column_type = 1;
alter table t modify column a bigint;
alter table t modify column b varchar(80);
alter table t change column d dd smallint;
select dd, count(*) from t group by dd order by count(*) desc, dd limit 3;
alter table t modify column c double;
select c from t where id = 8;
-- error 1690 or 1265
alter table t modify column a tinyint;
alter table t drop index ia;
alter table t rename index ua to unique_a;
alter table t add column id2 int as (a + 1) virtual;
alter table t add index i2 (id2);
select id from t use index (i2) where id2 = 8;
-- error 8200
alter table t drop primary key;
show columns from t;
-- Not `show index`, whose cardinality depends on when TiDB has saved its statistics.
select key_name, seq_in_index, column_name, non_unique, sub_part from information_schema.tidb_indexes where table_schema = 'in_schema' and table_name = 't' order by 1, 2;
create table copied like t;
insert into copied (id, a, b, c, dd) select id, a, b, c, dd from t where id < 50 order by id;
select count(*), sum(id2) from copied;
truncate table copied;
select count(*) from copied;
drop table copied;
create table parent (id int primary key);
create table child (id int primary key, p int, constraint fk foreign key (p) references parent (id) on delete cascade);
show create table child;
alter table child drop foreign key fk;
create table seen (id int, key (id));
insert into seen values (1), (1), (2);
select distinct id from seen order by id;
create sequence seq start with 10 increment by 5;
select nextval(seq), nextval(seq);
