
-- sidecar/work/jobs/batches.ts explains batches. Adding a page or polling a batch needs no primary.
--
-- A page inserts its rows first, and locks the record of its batch last. So the primary, whose
-- writes count finished jobs in that record, waits only for the page's commit. A page that finds
-- the record changed takes its rows back. Only the primary's write locks more than one record, and
-- nothing else waits for a lock while it has one, so there is no deadlock.

-- It reads from the end, because the first rows end first, and stay in the index until a vacuum.
create or replace function spillway.has_open_rows(d int, wanted text) returns boolean
language plpgsql stable as $$
begin
  return (select row_id from spillway.jobs where demand = d and batch = wanted and state < 'done'
    order by row_id + 0 desc limit 1) is not null;
end $$;

-- The rows say whether any is open, and the counts only how many. So a look costs the same for a
-- million children as for one, and a wrong count could neither wake a parent nor keep it asleep.
create or replace function spillway.open_rows(d int, wanted text, b spillway.batches) returns bigint
language sql stable
return case when spillway.has_open_rows(d, wanted)
  then greatest(1, b.added - b.done - b.dead - b.cancelled - b.expired) else 0 end;

-- Returns an ordering key that an add shares with an ancestor of the same Demand and tenant.
create or replace function spillway.ancestor_key(d int, ancestor bigint, adds jsonb) returns text
language plpgsql stable as $$
declare
  job record;
begin
  for level in 1 .. 4 loop
    select demand, tenant, ordering_key, batch into job from spillway.jobs where row_id = ancestor;
    exit when not found or job.demand <> d;
    if exists (select from jsonb_to_recordset(adds) a (options jsonb)
      where options ->> 'orderingKey' = job.ordering_key
        and coalesce(options ->> 'tenant', '') = job.tenant)
    then
      return job.ordering_key;
    end if;
    ancestor := (select parent from spillway.batches where demand = d and id = job.batch);
  end loop;
  return null;
end $$;

-- Adds the page `number` if that is the next one, and returns the batch as it is then. The adds are
-- those of `add_all`. With `ancestorKey` or `isTooLarge` in the result, the page was refused.
create or replace function spillway.call_batch(d int, wanted text, saves boolean, parent_row bigint,
  number bigint, next bytea, adds jsonb, requests bytea) returns jsonb language plpgsql as $$
declare
  known spillway.batches;
  shared_key text;
  inserted int;
begin
  perform spillway.commit_durably();
  select * into known from spillway.batches where demand = d and id = wanted;
  if number = coalesce(known.pages, 0) and known.is_sealed is not true then
    if greatest(known.added + jsonb_array_length(adds), number + 1) > :max_batch_size then
      return jsonb_build_object('isTooLarge', true);
    end if;
    shared_key := spillway.ancestor_key(d, parent_row, adds);
    if shared_key is not null then return jsonb_build_object('ancestorKey', shared_key); end if;
    begin
      set local lock_timeout = '1s';
      perform from spillway.insert_adds(array[d], adds, requests, wanted);
      set local lock_timeout = '5s';
      if number = 0 then
        insert into spillway.batches values (d, wanted, parent_row) on conflict do nothing;
      end if;
      update spillway.batches set pages = pages + 1, added = added + jsonb_array_length(adds),
        cursor = next, is_sealed = next is null, moved_at = default
      where demand = d and id = wanted and pages = number and not is_sealed;
      if not found then raise 'the page is no longer the next' using errcode = 'SW002'; end if;
      inserted := jsonb_array_length(adds);
    exception when sqlstate 'SW002' then null;
    end;
  end if;
  if saves then
    update spillway.batches set is_saved = true, moved_at = default
    where demand = d and id = wanted and is_sealed;
  end if;
  -- An earlier commit may have been cancelled while it waited for a replica. A lock makes this one
  -- wait, so a failover takes no response back. This lock holds up no update.
  perform from spillway.batches where demand = d and id = wanted for key share;
  -- One statement reads the record and the rows, and so one snapshot.
  return (select jsonb_strip_nulls(jsonb_build_object('isKnown', b.id is not null,
      'pages', b.pages, 'cursor', encode(b.cursor, 'base64'), 'isSealed', b.is_sealed,
      'wasCancelled', b.was_cancelled, 'isSaved', b.is_saved, 'added', b.added,
      'open', spillway.open_rows(d, wanted, b), 'done', b.done, 'dead', b.dead,
      'cancelled', b.cancelled, 'expired', b.expired, 'inserted', inserted))
    from (select) one left join spillway.batches b on b.demand = d and b.id = wanted);
end $$;

-- Seals a batch as cancelled, even one that has no page yet. One that has ended stays as it is.
create or replace function spillway.cancel_batch(d int, wanted text) returns void language plpgsql as $$
begin
  perform spillway.commit_durably();
  insert into spillway.batches values (d, wanted) on conflict do nothing;
  -- The update must see the rows of a page for which it has waited.
  perform from spillway.batches where demand = d and id = wanted for no key update;
  update spillway.batches set is_sealed = true, was_cancelled = true, moved_at = default
  where demand = d and id = wanted and (not is_sealed or spillway.has_open_rows(d, wanted));
end $$;

-- Counts rows that have gone from one state to another. The arrays have one element for each.
create or replace function spillway.count_ends(d int, batches text[], olds spillway.state[],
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
    where demand = d and id = c.batch;
  end loop;
end $$;
