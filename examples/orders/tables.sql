create table if not exists orders (
  id int generated always as identity primary key,
  email text not null,
  apples int not null
);

create table if not exists stock as select 10 as apples;
