
-- Deletes up to 5,000 rows of each end state that are past their retention, and returns the most
-- of one state. A row stays without its outcome while its key or its receipt may be asked for.
create function spillway.sweep(d int, outcomes_ms float8, dead_ms float8, keys_ms float8)
returns int language plpgsql as $$
declare
  t timestamptz := clock_timestamp();
  ended record;
  old bigint[];
  most int := 0;
begin
  for ended in select state::spillway.state, t - spillway.ms(age_ms) as before from (values
    ('done', outcomes_ms), ('cancelled', outcomes_ms), ('expired', outcomes_ms), ('dead', dead_ms),
    ('dropped', 0)) s (state, age_ms)
  loop
    old := array(select id from spillway.items
      where demand = d and state <> 'ready' and state = ended.state and state_at <= ended.before
      order by state_at limit 5000 for update skip locked);
    most := greatest(most, cardinality(old));
    continue when cardinality(old) = 0;
    delete from spillway.items i using unnest(old) o (id)
      where i.id = o.id and (ended.state = 'dropped' or spillway.keys_until(i, keys_ms) <= t);
    update spillway.items i set state = 'dropped', state_at = spillway.keys_until(i, keys_ms),
      request = null, record = null, code = null, pattern = null, traceparent = null
      from unnest(old) o (id) where i.id = o.id;
  end loop;
  return most;
end $$;

create function spillway.keys_until(i spillway.items, keys_ms float8) returns timestamptz
language sql stable
return i.ready_at + spillway.ms(greatest(0,
  case when i.idempotency_key is not null then keys_ms end,
  case when i.receipt is not null then 600000 end));

-- `free` counts the ready rows whose fairness key is not among `blocked_keys`.
create function spillway.count_waiting(d int, blocked_keys text[]) returns jsonb language sql
begin atomic
  select jsonb_build_object('ready', count(*),
    'free', count(*) filter (where fairness_key not in (select unnest(blocked_keys))),
    'blocked', (select count(*) from spillway.items where demand = d and state = 'blocked'),
    'delayed', (select count(*) from spillway.items where demand = d and state = 'delayed'))
  from spillway.items where demand = d and state = 'ready';
end;

create function spillway.count_ended(d int) returns jsonb language sql
begin atomic
  select jsonb_build_object(
    'done', (select count(*) from spillway.items where demand = d and state = 'done'),
    'dead', (select count(*) from spillway.items where demand = d and state = 'dead'),
    'cancelled', (select count(*) from spillway.items where demand = d and state = 'cancelled'),
    'expired', (select count(*) from spillway.items where demand = d and state = 'expired'),
    'failures', (select coalesce(jsonb_agg(g), '[]') from (
      select state, code, pattern, count(*),
        spillway.in_ms(clock_timestamp() - max(recorded_at)) as "ageMs"
      from spillway.items where demand = d and state in ('delayed', 'dead') and code is not null
      group by state, code, pattern order by count(*) desc limit 2000) g));
end;

create function spillway.has_code(i spillway.items, wanted text) returns boolean
language sql immutable
return wanted is null or i.code = wanted or (i.pattern is not null and left(i.code, -9) = wanted);

-- The first rows that are dead or wait for a retry, and how many match, up to 100,000.
create function spillway.failed(d int, wanted spillway.state, of_code text, age_ms float8, most int)
returns jsonb language plpgsql as $$
declare
  ids bigint[] := array(select id from spillway.items i
    where demand = d and state <> 'ready' and state = wanted and code is not null
      and spillway.has_code(i, of_code) and recorded_at <= now() - spillway.ms(age_ms)
    order by state_at limit 100000);
begin
  return jsonb_build_object('ids', ids[1 : most], 'total', cardinality(ids));
end $$;

-- The ids of one page of a list, in their order. No index has that order within a state, because each
-- write would pay for it. So the rows of a rare state are sorted, and all others are scanned.
create function spillway.list(demands int[], states spillway.state[], of_key text, of_code text,
  after bigint, is_descending boolean, most int) returns bigint[] language plpgsql as $$
declare
  rare bigint[] := array(
    (select id from spillway.items
      where demand = any (demands) and state = 'ready' and 'ready' = any (states) limit 20000)
    union all
    (select id from spillway.items
      where demand = any (demands) and state <> 'ready' and state = any (states) limit 20000));
  ids bigint[];
begin
  execute format('select array(select id from spillway.items i
      where id %s $1 and ($2 or id = any ($3)) and demand = any ($4) and state = any ($5)
        and ($6 is null or $6 in (fairness_key, ordering_key, idempotency_key))
        and spillway.has_code(i, $7)
      order by id %s limit $8)',
    case when is_descending then '<' else '>' end, case when is_descending then 'desc' end)
  into ids using after, cardinality(rare) >= 20000, rare, demands, states, of_key, of_code, most;
  return ids;
end $$;

-- The row that another one waits for because of its ordering key, or null.
create function spillway.row_before(wanted bigint) returns bigint language sql
return (select nullif(spillway.first_of_key(demand, ordering_key), id) from spillway.items
  where id = wanted and ordering_key is not null and state < 'leased');

-- How long the oldest transaction with a snapshot has been open. Vacuum waits for it. The owner of
-- the schema sees those of other roles only with pg_read_all_stats.
create function spillway.oldest_snapshot_ms() returns float8 language sql
return (select spillway.in_ms(clock_timestamp() - min(xact_start)) from pg_stat_activity
  where datname = current_database() and (backend_xmin is not null or backend_xid is not null));
