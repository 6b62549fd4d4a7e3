
-- The version of this schema, and the oldest whose sidecars can use it.
create or replace function spillway.schema_version(out version int, out oldest_served int)
language sql begin atomic select :version, :oldest_served; end;

create or replace function spillway.ms(count float8) returns interval language sql immutable
return count * interval '1 ms';

create or replace function spillway.in_ms(length interval) returns float8 language sql immutable
return date_part('epoch', length) * 1000;

create or replace function spillway.statement_ms() returns float8 language sql
return spillway.in_ms(clock_timestamp() - statement_timestamp());

create or replace function spillway.to_us(at timestamptz) returns bigint language sql stable
return round(date_part('epoch', at) * 1000000);

create or replace function spillway.from_us(us bigint) returns timestamptz language sql stable
return timestamptz 'epoch' + us * interval '1 microsecond';

-- A sidecar acts on a commit, so a crash of the server must not undo it.
create or replace function spillway.commit_durably() returns void language plpgsql as $$
begin
  if current_setting('synchronous_commit') = 'off' then set local synchronous_commit = local; end if;
end $$;

-- The settings of a role must change neither the size nor the precision of the rows that a sidecar reads.
-- A function's own `set` would end before its rows are sent.
create or replace function spillway.fix_output() returns void language plpgsql as $$
begin
  perform set_config('bytea_output', 'hex', true), set_config('extra_float_digits', '1', true);
end $$;

-- It changes when rows may have gone back in time: at a restart, when the tables are restored, and at the
-- recovery from a killed backend, which leaves the start time as it is.
create or replace function spillway.server() returns text language plpgsql stable as $$
begin
  return concat_ws(' ', spillway.to_us(pg_postmaster_start_time()), 'spillway.terms'::regclass::oid,
    (select token from spillway.uptime where id = 1));
end $$;

-- A restore creates the tables, then their rows, and the indexes last. A row that is inserted before
-- its unique indexes exist may get a twin, and then the restore fails.
create or replace function spillway.require_indexes(variadic names text[]) returns void
language plpgsql stable as $$
declare
  name text;
begin
  foreach name in array names loop
    if to_regclass('spillway.' || name) is null then
      raise 'The schema spillway lacks the index %, as during a restore. Try again after it.', name
        using errcode = 'SW005';
    end if;
  end loop;
end $$;

-- The first caller that is not null becomes the Demand's owner. Returns its row, whoever owns it.
create or replace function spillway.register(demand text, caller text, deadline_ms float8)
returns spillway.demands language plpgsql as $$
declare
  known spillway.demands;
begin
  perform spillway.commit_durably();
  perform spillway.require_indexes('demands_pkey', 'demands_name_key', 'terms_pkey', 'records_pkey',
    'batches_pkey', 'by_move', 'jobs_pkey', 'by_lane', 'by_due_time', 'by_due_lane', 'by_state',
    'by_unmerged_lane', 'by_top_lane', 'by_order',
    'by_ended_order', 'by_unique_key', 'by_deadline', 'by_kind', 'by_demand', 'by_open_batch',
    'by_ended_batch', 'by_key', 'by_receipt', 'by_tenant', 'by_parent_check', 'tombstones_pkey',
    'by_tombstone_check', 'uptime_pkey');
  -- New rows with lower row ids would overtake their ordering keys, and lists would miss the old rows.
  perform from spillway.jobs
    where row_id > (select last_value - (not is_called)::int from spillway.row_ids) order by row_id limit 1;
  if found then raise 'the sequence spillway.row_ids is behind its rows' using errcode = 'SW003'; end if;
  insert into spillway.demands (name, owner, queue_id)
    select demand, caller, spillway.to_us(clock_timestamp()) / 1000
    where not exists (select from spillway.demands where name = demand)
    on conflict do nothing returning * into known;
  if found then insert into spillway.terms values (known.id); end if;
  -- The schema's SQL passes no caller, and must not lock the row until its commit.
  update spillway.demands set owner = caller where name = demand and owner is null and caller is not null;
  update spillway.demands set default_deadline = spillway.ms(deadline_ms)
    where name = demand and owner = caller
      and default_deadline is distinct from spillway.ms(deadline_ms);
  select * into strict known from spillway.demands where name = demand;
  return known;
end $$;

-- Renews the term `held_term`. With 0, it takes the term if that is the node's own, or with `may_take` if
-- it has expired. A number is at least the time in ms, because a restored database forgets some.
-- Returns the term as it is then, or null if the Demand is not registered.
create or replace function spillway.claim(demand_id int, node_id text, node_incarnation bigint,
  held_term bigint, may_take boolean) returns jsonb language plpgsql as $$
declare
  t spillway.terms;
begin
  perform spillway.commit_durably();
  perform from spillway.terms where demand = demand_id and case when held_term > 0
    then term = held_term and server = spillway.server()
    else (may_take and expires_at < clock_timestamp()) or (node = node_id and incarnation <= node_incarnation)
  end for no key update skip locked;
  if found then
    if held_term = 0 then insert into spillway.uptime default values on conflict do nothing; end if;
    update spillway.terms set
      term = case when held_term > 0 then term
        else greatest(term + 1, spillway.to_us(clock_timestamp()) / 1000) end,
      node = node_id, incarnation = node_incarnation, server = spillway.server(),
      expires_at = clock_timestamp() + interval '5 s'
    where demand = demand_id returning * into t;
  else
    select * into t from spillway.terms where demand = demand_id;
    if not found then return null; end if;
    -- The caller's term is locked, or the server has restarted and may have lost commits of it.
    if t.node = node_id and t.incarnation = node_incarnation then t.term := 0; end if;
  end if;
  return jsonb_build_object('term', t.term, 'node', t.node, 'incarnation', t.incarnation,
    'remainingMs', spillway.in_ms(t.expires_at - clock_timestamp()));
end $$;

create or replace function spillway.resign(demand_id int, held_term bigint) returns void language sql
begin atomic
  update spillway.terms set expires_at = clock_timestamp() where demand = (
    select demand from spillway.terms where demand = demand_id and term = held_term
    for no key update skip locked);
end;

-- Fails unless `held_term` is the term, on the server that has granted it. With `locks`, no other term
-- can begin before the transaction has ended, so the caller's response must be small. It then also
-- fails while a rival is taking the term.
create or replace function spillway.fence(demand_id int, held_term bigint, locks boolean) returns void
language plpgsql as $$
begin
  if locks then
    perform spillway.commit_durably();
    perform from spillway.terms
      where demand = demand_id and term = held_term and server = spillway.server()
      for share skip locked;
  else
    perform from spillway.terms
      where demand = demand_id and term = held_term and server = spillway.server();
  end if;
  if not found then raise 'the term has ended' using errcode = 'SW001'; end if;
end $$;
