
-- Finds rows by the filter that lists, counts and bulk changes share. They come in the order of
-- their row ids, which is the cursor. No index has that order within a state or a kind, because
-- each write would pay for it. So rows that are rare are found by an index and sorted, and all
-- others by a scan that tests at most 100,000 rows of the Demand, and says where it has stopped.

-- The ids of all rows in these states, or of those among them that have this kind. Null if there
-- are many.
create or replace function spillway.rare_rows(demand_id int, states spillway.state[], of_kind text)
returns bigint[] language plpgsql as $$
declare
  row_ids bigint[] := array(
    (select row_id from spillway.jobs where demand = demand_id and state = 'ready' and 'ready' = any (states))
    union all
    (select row_id from spillway.jobs
      where demand = demand_id and state = 'delayed' and 'delayed' = any (states))
    union all
    (select row_id from unnest(states) s, lateral (select row_id from spillway.jobs
      where demand = demand_id and state = s and state not in ('ready', 'delayed') offset 0) i)
    limit 10000);
begin
  if cardinality(row_ids) = 10000 and of_kind <> '' then
    row_ids := array(select row_id from unnest(states) s, lateral (select row_id from spillway.jobs
      where demand = demand_id and kind = of_kind and state = s
        and state between 'ready' and 'expired' offset 0) i limit 10000);
  end if;
  return case when cardinality(row_ids) < 10000 then row_ids end;
end $$;

-- The ids of the rows that have a key of the filter, or at least of those in these states. Null if
-- the filter has no key, or if there are many.
create or replace function spillway.keyed_rows(demand_id int, states spillway.state[], filter jsonb)
returns bigint[] language plpgsql as $$
declare
  -- Each query gets the condition on tenants, which an index can use only if it is written out.
  of_tenants text := case when jsonb_exists(filter, 'tenant') then 'and tenant = $3 ->> ''tenant'''
    when jsonb_exists(filter, 'hasTenant') then 'and tenant > ''''' end;
  of_idempotency_key text := 'select row_id from spillway.jobs where demand = $1 and idempotency_key =
    $3 ->> ''idempotencyKey'' %1$s';
  of_unique_key text := 'select row_id from unnest($2) s, lateral (select row_id from spillway.jobs
    where demand = $1 and unique_key = $3 ->> ''uniqueKey'' and state = s %1$s offset 0) i';
  of_ordering_key text := '(select row_id from spillway.jobs where demand = $1 and ordering_key =
    $3 ->> ''orderingKey'' %1$s and state %2$s ''done'' and ''done'' %3$s any ($2)
    order by tenant, position)';
  query text := case
    when jsonb_exists(filter, 'idempotencyKey') then format(of_idempotency_key, of_tenants)
    when jsonb_exists(filter, 'uniqueKey') then format(of_unique_key, of_tenants)
    when jsonb_exists(filter, 'orderingKey') then format(of_ordering_key, of_tenants, '<', '>')
      || ' union all ' || format(of_ordering_key, of_tenants, '>=', '<=') end;
  row_ids bigint[];
begin
  if query is null then return null; end if;
  execute format('select array(%s limit 10000)', query) into row_ids using demand_id, states, filter;
  return case when cardinality(row_ids) < 10000 then row_ids end;
end $$;

-- The ids of a named tenant's rows in these states. Null if there are many.
create or replace function spillway.tenant_rows(demand_id int, states spillway.state[], name text)
returns bigint[] language plpgsql as $$
declare
  row_ids bigint[];
begin
  if coalesce(name, '') = '' then return null; end if;
  row_ids := array(select row_id from unnest(states) s, lateral (select row_id from spillway.jobs
    where demand = demand_id and tenant = name and state = s and octet_length(tenant) > 0 offset 0) i
    limit 10000);
  return case when cardinality(row_ids) < 10000 then row_ids end;
end $$;

-- The ids of the next `max_rows` rows in these states and of this tenant, if they lie close together. Each
-- page of a long list would otherwise read 10,000 rows, only to learn that they are many.
create or replace function spillway.dense_rows(demand_id int, states spillway.state[], name text,
  after_row_id bigint, through_row_id bigint, max_rows int) returns bigint[] language plpgsql as $$
declare
  row_ids bigint[] := array(select row_id from (select row_id, state, tenant from spillway.jobs
      where demand + 0 = demand_id and row_id + 0 > after_row_id and row_id + 0 <= through_row_id
      order by row_id + 0 limit 2 * max_rows) next
    where state = any (states) and tenant = coalesce(name, tenant) limit max_rows);
begin
  return case when cardinality(row_ids) = max_rows then row_ids end;
end $$;

-- Tests the rows after `after_row_id` and up to `through_row_id`, until `max_rows` have matched. It reads
-- only `named_row_ids`, if they are given. Without `through_row_id`, it covers the rows that exist now.
-- Returns `rowIds` and `counts`, and `last` if more may follow. If it returns `addRowIds` instead, these
-- adds could change the result, and must be merged first.
create or replace function spillway.find(demand_id int, filter jsonb, states spillway.state[],
  named_row_ids bigint[], after_row_id bigint, through_row_id bigint, max_rows int)
returns jsonb language plpgsql as $$
declare
  direction text := case when jsonb_exists(filter, 'isDescending') then 'desc' else 'asc' end;
  -- The query below reads its rows from one of these three, and its arguments from `given`.
  of_batch text := '(select row_id + 0 as rank, jobs.* from spillway.jobs, given
    where demand = given.demand_id and batch = given.filter ->> ''batch''
      and state %1$s ''done'' and ''done'' %2$s any (given.states)
      and row_id + 0 > given.after_row_id and row_id + 0 <= given.through_row_id
    order by row_id + 0 %3$s limit 100000)';
  of_named text := 'select row_id as rank, jobs.* from spillway.jobs, given
    where row_id = any (given.named_row_ids)
      and row_id > given.after_row_id and row_id <= given.through_row_id';
  source text := 'select row_id + 0 as rank, jobs.* from spillway.jobs, given
    where demand + 0 = given.demand_id
      and row_id + 0 > given.after_row_id and row_id + 0 <= given.through_row_id';
  adds bigint[];
  last_dense_id bigint;
  result jsonb;
begin
  through_row_id := coalesce(through_row_id, (select last_value from spillway.row_ids));
  if 'done' > any (states) and not jsonb_exists_any(filter, '{batch, skipsUnmerged}') then
    adds := spillway.unmerged_rows(demand_id, filter ->> 'tenant', filter ->> 'uniqueKey', through_row_id);
    if cardinality(adds) > 0 then
      return jsonb_build_object('through', through_row_id, 'addRowIds', adds);
    end if;
  end if;
  if named_row_ids is not null then
    named_row_ids := array(select coalesce(merged_into, row_id) from spillway.jobs
      where row_id = any (named_row_ids)
      and spillway.job_id((select name from spillway.demands where id = demand_id), row_id, secret)
        = any (array(select jsonb_array_elements_text(filter -> 'ids'))));
  end if;
  if after_row_id > 0 and filter - '{tenant, isRead, skipsUnmerged}'::text[] = '{}' then
    named_row_ids := spillway.dense_rows(demand_id, states, filter ->> 'tenant', after_row_id, through_row_id,
      max_rows);
    last_dense_id := named_row_ids[max_rows];
  end if;
  -- A list of all children needs only the order of their index.
  if filter - '{isRead, skipsUnmerged}'::text[] <> jsonb_build_object('batch', filter -> 'batch')
    or not states @> '{done, ready}'
  then
    named_row_ids := coalesce(named_row_ids, spillway.keyed_rows(demand_id, states, filter),
      spillway.tenant_rows(demand_id, states, filter ->> 'tenant'),
      spillway.rare_rows(demand_id, states, filter ->> 'kind'));
  end if;
  if named_row_ids is not null then
    source := of_named;
  elsif jsonb_exists(filter, 'batch') then
    source := format(of_batch, '<', '>', direction) || ' union all ' ||
      format(of_batch, '>=', '<=', direction);
  end if;
  -- The planner inlines `given`, and so removes the conditions that the filter does not have.
  execute format($query$
    with given (demand_id, filter, states, named_row_ids, after_row_id, through_row_id, max_rows, older_than)
      as not materialized (select $1, $2, $3, $4, $5, $6, $7, $8),
    found as materialized (
      select * from (select *, row_number() over () = 100000 as is_last from (
        select row_id, state, demand = demand_id and state = any (states)
          and (filter ->> 'kind' is null or coalesce(kind, '') = filter ->> 'kind')
          and (filter ->> 'batch' is null or batch = filter ->> 'batch')
          and (filter ->> 'tenant' is null or tenant = filter ->> 'tenant')
          and (not jsonb_exists(filter, 'hasTenant') or tenant <> '')
          and (filter ->> 'idempotencyKey' is null or idempotency_key = filter ->> 'idempotencyKey')
          and (filter ->> 'uniqueKey' is null or unique_key = filter ->> 'uniqueKey')
          and (filter ->> 'orderingKey' is null or ordering_key = filter ->> 'orderingKey')
          and (filter ->> 'isSchedule' is null or (filter ->> 'isSchedule')::boolean
            = (options -> 'cron' is not null and (state < 'done' or state = 'dead')))
          and (filter ->> 'key' is null
            or filter ->> 'key' in (tenant, ordering_key, idempotency_key, unique_key))
          and (filter ->> 'code' is null or code = filter ->> 'code'
            or (pattern is not null and left(code, -9) = filter ->> 'code'))
          and (older_than is null or coalesce(since_at, least(recorded_at, state_at)) <= older_than)
          and (not jsonb_exists(filter, 'isRetry') or is_retry) as is_match
        from (%s) i, given order by rank %s limit 100000) tested) numbered
      where is_match or is_last limit (select max_rows from given))
    select jsonb_build_object('through', through_row_id,
      'rowIds', array(select row_id from found where is_match and not jsonb_exists(filter, 'isCount')),
      'counts', (select coalesce(jsonb_object_agg(state, count), '{}')
        from (select state, count(*) from found where is_match group by state) g),
      'last', (select case when count(*) = max_rows or bool_or(is_last) then %s(row_id) end from found))
    from given $query$,
    source, direction, case direction when 'asc' then 'max' else 'min' end)
  into result using demand_id, filter, states, named_row_ids, after_row_id, through_row_id, max_rows,
    now() - spillway.ms(nullif((filter ->> 'olderThanMs')::float8, 0));
  -- More may follow those rows, also if some of them have changed since and no longer match.
  return result || jsonb_strip_nulls(jsonb_build_object('last', last_dense_id));
end $$;
