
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

-- Adds the page `page_number` if that is the next one, and returns the batch as it is then. The adds are
-- those of `add_all`. With `ancestorKey` or `isTooLarge` in the result, the page was refused.
create or replace function spillway.call_batch(demand_id int, batch_id text, saves boolean,
  parent_row_id bigint, page_number bigint, next_cursor bytea, adds jsonb, requests bytea)
returns jsonb language plpgsql as $$
declare
  known spillway.batches;
  shared_key text;
  inserted int;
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
      perform from spillway.insert_adds(array[demand_id], adds, requests, batch_id);
      set local lock_timeout = '5s';
      if page_number = 0 then
        insert into spillway.batches values (demand_id, batch_id, parent_row_id) on conflict do nothing;
      end if;
      update spillway.batches set pages = pages + 1, added = added + jsonb_array_length(adds),
        cursor = next_cursor, is_sealed = next_cursor is null, moved_at = default
      where demand = demand_id and id = batch_id and pages = page_number and not is_sealed;
      if not found then raise 'the page is no longer the next' using errcode = 'SW002'; end if;
      inserted := jsonb_array_length(adds);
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
create or replace function spillway.cancel_batch(demand_id int, batch_id text)
returns void language plpgsql as $$
begin
  perform spillway.commit_durably();
  insert into spillway.batches values (demand_id, batch_id) on conflict do nothing;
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
