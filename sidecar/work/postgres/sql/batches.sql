
-- sidecar/work/jobs/batches.ts explains batches. Adding a page or polling a batch needs no primary.
--
-- A page inserts its rows first, and locks the record of its batch last. So the primary, whose
-- writes count finished jobs in that record, waits only for the page's commit. A page that finds
-- the record changed takes its rows back. Only the primary's write locks more than one record, and
-- nothing else waits for a lock while it has one, so there is no deadlock.

-- It reads from the end, because the first rows end first, and stay in the index until a vacuum.
create or replace function spillway.has_open_rows(demand_id int, batch_id text) returns boolean
language plpgsql stable as $$
begin
  return (select row_id from spillway.jobs where demand = demand_id and batch = batch_id and state < 'done'
    order by row_id + 0 desc limit 1) is not null;
end $$;

-- The tenant of the last open row of a batch that has none of `except_tenants`, or null.
create or replace function spillway.tenant_of_batch(demand_id int, batch_id text, except_tenants text[])
returns text language plpgsql stable as $$
begin
  return (select tenant from spillway.jobs where demand = demand_id and batch = batch_id and state < 'done'
    and tenant not in (select unnest(except_tenants)) order by row_id + 0 desc limit 1);
end $$;

-- The rows say whether any is open, and the counts only how many. So a look costs the same for a
-- million children as for one, and a wrong count could neither wake a parent nor keep it asleep.
create or replace function spillway.open_rows(demand_id int, batch_id text, b spillway.batches)
returns bigint language sql stable
return case when spillway.has_open_rows(demand_id, batch_id)
  then greatest(1, b.added - b.done - b.dead - b.cancelled - b.expired) else 0 end;

-- Returns an ordering key that an add shares with an ancestor of the same Demand and tenant.
create or replace function spillway.ancestor_key(demand_id int, ancestor bigint, adds jsonb) returns text
language plpgsql stable as $$
declare
  job record;
begin
  for level in 1 .. 4 loop
    select demand, tenant, ordering_key, batch into job from spillway.jobs where row_id = ancestor;
    exit when not found or job.demand <> demand_id;
    if exists (select from jsonb_to_recordset(adds) a (options jsonb)
      where options ->> 'orderingKey' = job.ordering_key
        and coalesce(options ->> 'tenant', '') = job.tenant)
    then
      return job.ordering_key;
    end if;
    ancestor := (select parent from spillway.batches where demand = demand_id and id = job.batch);
  end loop;
  return null;
end $$;

-- Whether a list of the batch's children has had all of them. Ask it after the list.
create or replace function spillway.has_all_children(demand_id int, batch_id text) returns boolean
language plpgsql stable as $$
begin
  return exists (select from spillway.batches
    where demand = demand_id and id = batch_id and released_row_id is null
      -- A record without pages may have been made by the cancellation of a forgotten batch.
      and pages > 0);
end $$;

-- The parent's row. The job of another Demand may be in another database, so its whole id must match.
create or replace function spillway.parent_of(batch_id text, own_row_id bigint, other_row_id bigint)
returns bigint language plpgsql stable as $$
begin
  return coalesce(own_row_id, (select row_id from spillway.jobs i where row_id = other_row_id
    and spillway.job_id((select name from spillway.demands where id = i.demand), row_id, secret)
      = split_part(batch_id, '.', 2)));
end $$;

-- Adds the page `page_number` if that is the next one, and returns the batch as it is then. The adds are
-- those of `add_all`. With `ancestorKey` or `isTooLarge` in the result, the page was refused.
create or replace function spillway.call_batch(demand_id int, batch_id text, saves boolean,
  parent_row_id bigint, page_number bigint, next_cursor bytea, adds jsonb, requests bytea,
  other_parent_row_id bigint default null)
returns jsonb language plpgsql as $$
declare
  known spillway.batches;
  shared_key text;
  inserted int;
  erased int;
begin
  perform spillway.commit_durably();
  select * into known from spillway.batches where demand = demand_id and id = batch_id;
  if page_number = coalesce(known.pages, 0) and known.is_sealed is not true then
    if greatest(known.added + jsonb_array_length(adds), page_number + 1) > :max_batch_size then
      return jsonb_build_object('isTooLarge', true);
    end if;
    shared_key := spillway.ancestor_key(demand_id, parent_row_id, adds);
    if shared_key is not null then return jsonb_build_object('ancestorKey', shared_key); end if;
    begin
      set local lock_timeout = '1s';
      select count(*) filter (where state = 'erased') into erased
      from spillway.insert_adds(array[demand_id], adds, requests, batch_id);
      set local lock_timeout = '5s';
      if page_number = 0 then
        insert into spillway.batches
        values (demand_id, batch_id, spillway.parent_of(batch_id, parent_row_id, other_parent_row_id))
        on conflict do nothing;
      end if;
      update spillway.batches set pages = pages + 1, added = added + jsonb_array_length(adds),
        cancelled = cancelled + erased, cursor = next_cursor, is_sealed = next_cursor is null, moved_at = default
      where demand = demand_id and id = batch_id and pages = page_number and not is_sealed;
      if not found then raise 'the page is no longer the next' using errcode = 'SW002'; end if;
      inserted := jsonb_array_length(adds) - erased;
    exception when sqlstate 'SW002' then null;
    end;
  end if;
  if saves then
    update spillway.batches set is_saved = true, moved_at = default
    where demand = demand_id and id = batch_id and is_sealed;
  end if;
  -- An earlier commit may have been cancelled while it waited for a replica. A lock makes this one
  -- wait, so a failover takes no response back. This lock holds up no update.
  perform from spillway.batches where demand = demand_id and id = batch_id for key share;
  -- One statement reads the record and the rows, and so one snapshot.
  return (select jsonb_strip_nulls(jsonb_build_object('isKnown', b.id is not null,
      'pages', b.pages, 'cursor', encode(b.cursor, 'base64'), 'isSealed', b.is_sealed,
      'wasCancelled', b.was_cancelled, 'isSaved', b.is_saved, 'added', b.added,
      'open', spillway.open_rows(demand_id, batch_id, b), 'done', b.done, 'dead', b.dead,
      'cancelled', b.cancelled, 'expired', b.expired, 'inserted', inserted))
    from (select) one left join spillway.batches b on b.demand = demand_id and b.id = batch_id);
end $$;

-- Seals a batch as cancelled, even one that has no page yet. One that has ended stays as it is.
create or replace function spillway.cancel_batch(demand_id int, batch_id text,
  parent_row_id bigint default null, other_parent_row_id bigint default null)
returns void language plpgsql as $$
begin
  perform spillway.commit_durably();
  insert into spillway.batches
  values (demand_id, batch_id, spillway.parent_of(batch_id, parent_row_id, other_parent_row_id))
  on conflict do nothing;
  -- The update must see the rows of a page for which it has waited.
  perform from spillway.batches where demand = demand_id and id = batch_id for no key update;
  update spillway.batches set is_sealed = true, was_cancelled = true, moved_at = default
  where demand = demand_id and id = batch_id
    and (not is_sealed or spillway.has_open_rows(demand_id, batch_id));
end $$;

-- Counts rows that have gone from one state to another. The arrays have one element for each.
create or replace function spillway.count_ends(demand_id int, batches text[], olds spillway.state[],
  news spillway.state[]) returns void language plpgsql as $$
declare
  c record;
begin
  for c in select batch,
    sum((new = 'done')::int - (old = 'done')::int) as done,
    sum((new = 'dead')::int - (old = 'dead')::int) as dead,
    sum((new = 'cancelled')::int - (old = 'cancelled')::int) as cancelled,
    sum((new = 'expired')::int - (old = 'expired')::int) as expired
    from unnest(batches, olds, news) u (batch, old, new) group by batch
  loop
    update spillway.batches set done = done + c.done, dead = greatest(0, dead + c.dead),
      cancelled = cancelled + c.cancelled, expired = expired + c.expired, moved_at = default
    where demand = demand_id and id = c.batch;
  end loop;
end $$;

-- A record retains its children until `outcomes_ms` after it was saved. One that is past its own age
-- meanwhile is *held*: its `state_at` is infinity, so no sweep meets it again. This releases the children
-- of the records that are due, and then deletes those. Returns how many records and rows it has visited.
create or replace function spillway.release_batches(demand_id int, outcomes_ms float8, keys_ms float8,
  max_rows int) returns int language plpgsql as $$
declare
  t timestamptz := clock_timestamp();
  -- A record stays for at least an hour, or a frozen attempt of its parent could add the first page again.
  rest interval := interval '1 h' - spillway.ms(outcomes_ms);
  b record;
  children bigint[];
  held bigint[];
  free bigint[];
  visited int := 0;
begin
  for b in select id, released_row_id, moved_at from spillway.batches
    where demand = demand_id and is_saved and moved_at <= t - spillway.ms(outcomes_ms + 1000)
      and not spillway.has_open_rows(demand_id, id)
    order by moved_at limit max_rows for update skip locked
  loop
    select array_agg(row_id), array_agg(row_id) filter (where state_at = 'infinity') into children, held
    from (select row_id, state_at from spillway.jobs where demand = demand_id and batch = b.id
      and state >= 'done' and row_id + 0 > coalesce(b.released_row_id, 0)
      order by row_id + 0 limit max_rows) next;
    free := array(select row_id from spillway.jobs
      where row_id = any (held) and state_at = 'infinity' for update skip locked);
    continue when cardinality(free) < cardinality(held);
    perform spillway.expire_rows(free, keys_ms);
    if cardinality(children) = max_rows then
      update spillway.batches set released_row_id = children[max_rows] where demand = demand_id and id = b.id;
    elsif b.moved_at > t - interval '1 h' and b.released_row_id is distinct from :max_bigint then
      update spillway.batches set released_row_id = :max_bigint, moved_at = moved_at + rest
      where demand = demand_id and id = b.id;
    else
      delete from spillway.batches where demand = demand_id and id = b.id;
    end if;
    visited := visited + coalesce(cardinality(children), 1);
    exit when visited >= max_rows;
  end loop;
  return visited;
end $$;

-- A parent that has ended or is gone never saves its records, so this does. A dead one may be redriven.
-- A record is checked again when its idle time has doubled. Returns how many it has checked.
create or replace function spillway.save_orphans(demand_id int, outcomes_ms float8, max_rows int)
returns int language plpgsql as $$
declare
  t timestamptz := clock_timestamp();
  checked int;
begin
  -- The rows are locked, so they stay at their addresses.
  update spillway.batches b set
    checks_at = t + least(greatest(t - moved_at, spillway.ms(outcomes_ms)), '1 day'),
    (is_saved, moved_at) = (select is_orphan, case when is_orphan then t else b.moved_at end from (
      select not spillway.has_open_rows(demand_id, b.id) and not exists (select from spillway.jobs
        where row_id = b.parent and state::text not in ('done', 'cancelled', 'expired', 'dropped')) as is_orphan
      offset 0) it)
  where ctid = any (array(select ctid from spillway.batches
    where demand = demand_id and parent is not null and not is_saved and checks_at <= t
    order by checks_at limit max_rows for no key update skip locked));
  get diagnostics checked = row_count;
  return checked;
end $$;
