-- What "spillway postgres schema" printed at version 2, without its comments. Never edit it.
do $spillway$
declare
trusted_owner pg_catalog.name := '';
schema_owner pg_catalog.name;
former_role pg_catalog.text := pg_catalog.current_setting('role');
former_lock_timeout pg_catalog.text := pg_catalog.current_setting('lock_timeout');
former_search_path pg_catalog.text := pg_catalog.current_setting('search_path');
begin
set local search_path = pg_catalog, pg_temp;
begin
  set local lock_timeout = '1min';
  perform pg_advisory_xact_lock(x'5370696bffffffff'::bigint);
exception when lock_not_available then
  raise lock_not_available using
    message = 'Another run of this SQL has not ended within a minute, so nothing was changed.',
    hint = 'Run it again later. The other one holds an advisory lock, which pg_locks shows.';
end;
schema_owner := (select pg_get_userbyid(nspowner) from pg_namespace where nspname = 'spillway');
declare
  owner pg_catalog.name := coalesce(schema_owner, current_user);
begin
  if owner <> trusted_owner and not pg_has_role(owner, session_user, 'member') then
    raise 'The role % owns the schema spillway or would own it, so it could run code as %.',
      owner, session_user
      using errcode = 'SW002', hint = 'If you trust that role, name it with --owner. Otherwise '
        'drop its schema, and reset the setting "role" of this database.';
  end if;
end;
declare
  installed int := 0;
  grants pg_catalog.text[];
  earlier_objects pg_catalog.oid[];
  unwanted pg_catalog.record;
  revoked_from pg_catalog.text[];
  it pg_catalog.text;
begin
  if schema_owner is null then
    create schema spillway;
  elsif schema_owner <> current_user then
    perform set_config('role', schema_owner, true);
  end if;
  earlier_objects := array(select objid from pg_depend where refclassid = 'pg_namespace'::regclass
    and refobjid = 'spillway'::regnamespace and deptype = 'n');
  if to_regprocedure('spillway.schema_version()') is not null then
    installed := (spillway.schema_version()).version;
  elsif cardinality(earlier_objects) > 0 then
    raise 'The schema spillway is not empty, and has no version.'
      using errcode = 'SW004', hint = 'Save what you need of it, run "drop schema spillway '
        'cascade", and then run this SQL again.';
  end if;
  set local lock_timeout = '2s';
  grants := array(select format('grant execute on %s to %s',
      case proname when 'add' then 'function spillway.add' else 'all routines in schema spillway' end,
      grantee::regrole)
    from pg_proc, aclexplode(proacl)
    where pronamespace = 'spillway'::regnamespace and proname in ('add', 'claim')
      and grantee not in (0, proowner));
  if installed > 0 and installed < 2 then
    for it in select indexrelid::regclass from pg_index join pg_class on oid = indexrelid
      where relnamespace = 'spillway'::regnamespace and not indisvalid
    loop
      raise 'The index % is still being built, or its build has failed.', it
        using hint = 'Wait for the build, or drop the index. Then run this SQL again.';
    end loop;
    for attempt in 1 .. 3 loop
      begin
        lock spillway.demands, spillway.terms, spillway.loaded, spillway.jobs, spillway.batches,
          spillway.records;
        exit;
      exception when deadlock_detected then
        if attempt = 3 then raise; end if;
      end;
    end loop;
  end if;
  if installed < 1 then
execute $file$
create type spillway.state as enum ('unmerged', 'ready', 'delayed', 'blocked', 'running',
  'done', 'dead', 'cancelled', 'expired', 'merged', 'dropped');
create sequence spillway.row_ids;
create table spillway.demands (
  id int primary key default floor(random() * 2147483647),
  name text not null unique,
  owner text,
  queue_id bigint not null,
  default_deadline interval
);
create table spillway.terms (
  demand int primary key references spillway.demands on delete cascade,
  term bigint not null default 0,
  node text,
  incarnation bigint,
  expires_at timestamptz not null default 'epoch',
  server text
) with (fillfactor = 10);
create table spillway.records (
  demand int references spillway.demands on delete cascade,
  sequence bigint,
  recorded_at timestamptz not null,
  job bigint,
  record bytea not null,
  primary key (demand, sequence)
);
create table spillway.batches (
  demand int references spillway.demands on delete cascade,
  id text collate "C",
  parent bigint,
  pages bigint not null default 0,
  added bigint not null default 0,
  done bigint not null default 0,
  dead bigint not null default 0,
  cancelled bigint not null default 0,
  expired bigint not null default 0,
  moved_at timestamptz not null default date_trunc('second', now()),
  is_sealed boolean not null default false,
  was_cancelled boolean not null default false,
  is_saved boolean not null default false,
  cursor bytea,
  primary key (demand, id)
) with (fillfactor = 50);
create index if not exists by_move on spillway.batches (demand, is_saved, moved_at)
  where moved_at is not null;
create table spillway.jobs (
  row_id bigint primary key,
  position bigint,
  merged_into bigint,
  newest_add bigint,
  sequence bigint,
  ready_at timestamptz not null,
  state_at timestamptz,
  recorded_at timestamptz not null,
  since_at timestamptz,
  added_at timestamptz,
  released_at timestamptz,
  deadline_at timestamptz,
  run_at timestamptz,
  demand int not null,
  state spillway.state not null,
  contract_tag int,
  priority smallint not null check (priority between 0 and 9),
  is_retry boolean,
  keeps_existing boolean,
  secret bytea not null,
  kind text collate "C",
  unserved_kind text collate "C",
  batch text collate "C",
  fairness_key text collate "C" not null,
  ordering_key text collate "C",
  idempotency_key text collate "C",
  unique_key text collate "C",
  digest text,
  receipt text collate "C",
  options jsonb,
  code text collate "C",
  pattern text,
  request bytea check (octet_length(request) <= 16646144),
  record bytea
) with (
  autovacuum_vacuum_scale_factor = 0.02,
  autovacuum_vacuum_threshold = 20000,
  vacuum_index_cleanup = on,
  vacuum_truncate = off
);
alter sequence spillway.row_ids owned by spillway.jobs.row_id;
create index if not exists by_lane on spillway.jobs (demand, priority, fairness_key, ready_at, row_id)
  where state = 'ready';
create index if not exists by_due on spillway.jobs (demand, coalesce(unserved_kind, ''), priority, state_at)
  where state = 'delayed';
create index if not exists by_state on spillway.jobs (demand, state, state_at)
  where state not in ('ready', 'delayed');
create index if not exists by_unmerged on spillway.jobs (demand, priority, ready_at)
  where state = 'unmerged';
create index if not exists by_order on spillway.jobs (demand, ordering_key, position)
  where ordering_key is not null and state < 'done';
create index if not exists by_ended_order on spillway.jobs (demand, ordering_key, position)
  where ordering_key is not null and state >= 'done';
create index if not exists by_unique_key on spillway.jobs (demand, unique_key, state, position)
  where unique_key is not null;
create index if not exists by_deadline on spillway.jobs (demand, deadline_at)
  where deadline_at is not null and state < 'running';
create index if not exists by_kind on spillway.jobs (demand, kind, state)
  where kind is not null and state between 'ready' and 'expired';
create index if not exists by_demand on spillway.jobs ((demand + 0), (row_id + 0));
create index if not exists by_open_batch on spillway.jobs (demand, batch, (row_id + 0))
  where batch is not null and state < 'done';
create index if not exists by_ended_batch on spillway.jobs (demand, batch, (row_id + 0))
  where batch is not null and state >= 'done';
create unique index if not exists by_key on spillway.jobs (demand, idempotency_key, coalesce(kind, ''))
  where idempotency_key is not null;
create unique index if not exists by_receipt on spillway.jobs (demand, receipt)
  where receipt is not null;
$file$;
end if;
if installed < 2 then
execute $file$
alter table spillway.jobs rename column fairness_key to tenant;
alter view if exists spillway.loaded rename column fairness_key to tenant;
do $$
declare
  routines text := (select string_agg(oid::regprocedure::text, ', ') from pg_proc
    where pronamespace = 'spillway'::regnamespace and proname not in ('in_ms', 'to_us'));
begin
  if routines is not null then execute 'drop routine ' || routines; end if;
end $$;
drop index if exists spillway.by_due, spillway.by_unmerged;
create index if not exists by_due_time on spillway.jobs
  (demand, coalesce(unserved_kind, ''), (tenant = ''), priority, state_at) where state = 'delayed';
create index if not exists by_due_lane on spillway.jobs
  (demand, coalesce(unserved_kind, ''), priority, tenant, state_at)
  where state = 'delayed' and tenant <> '';
create index if not exists by_unmerged_lane on spillway.jobs (demand, priority, tenant, ready_at)
  where state = 'unmerged';
drop index spillway.by_key, spillway.by_unique_key, spillway.by_order, spillway.by_ended_order;
create unique index if not exists by_key on spillway.jobs (demand, idempotency_key, tenant, coalesce(kind, ''))
  where idempotency_key is not null;
create index if not exists by_unique_key on spillway.jobs (demand, unique_key, state, tenant, position)
  where unique_key is not null;
create index if not exists by_order on spillway.jobs (demand, ordering_key, tenant, position)
  where ordering_key is not null and state < 'done';
create index if not exists by_ended_order on spillway.jobs (demand, ordering_key, tenant, position)
  where ordering_key is not null and state >= 'done';
update spillway.jobs set state = 'ready' where state = 'blocked' and row_id in (
  (select distinct on (demand, ordering_key, tenant) row_id from spillway.jobs
    where ordering_key is not null and state < 'done'
    order by demand, ordering_key, tenant, position)
  union all
  (select distinct on (demand, unique_key, tenant, kind) row_id from spillway.jobs
    where unique_key is not null and state between 'ready' and 'running'
    order by demand, unique_key, tenant, kind, position));
create index if not exists by_tenant on spillway.jobs (demand, tenant, state) where octet_length(tenant) > 0;
delete from spillway.records;
alter table spillway.records drop column job;
$file$;
end if;
  if installed <= 2 then
    execute $file$
create or replace function spillway.schema_version(out version int, out oldest_served int)
language sql begin atomic select 2, 2; end;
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
create or replace function spillway.commit_durably() returns void language plpgsql as $$
begin
  if current_setting('synchronous_commit') = 'off' then set local synchronous_commit = local; end if;
end $$;
create or replace function spillway.server() returns text language sql stable
return spillway.to_us(pg_postmaster_start_time())::text || ' ' || 'spillway.terms'::regclass::oid::text;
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
create or replace function spillway.register(demand text, caller text, deadline_ms float8)
returns spillway.demands language plpgsql as $$
declare
  known spillway.demands;
begin
  perform spillway.commit_durably();
  perform spillway.require_indexes('demands_pkey', 'demands_name_key', 'terms_pkey', 'records_pkey',
    'batches_pkey', 'by_move', 'jobs_pkey', 'by_lane', 'by_due_time', 'by_due_lane', 'by_state',
    'by_unmerged_lane', 'by_order',
    'by_ended_order', 'by_unique_key', 'by_deadline', 'by_kind', 'by_demand', 'by_open_batch',
    'by_ended_batch', 'by_key', 'by_receipt', 'by_tenant');
  perform from spillway.jobs
    where row_id > (select last_value - (not is_called)::int from spillway.row_ids) order by row_id limit 1;
  if found then raise 'the sequence spillway.row_ids is behind its rows' using errcode = 'SW003'; end if;
  insert into spillway.demands (name, owner, queue_id)
    select demand, caller, spillway.to_us(clock_timestamp()) / 1000
    where not exists (select from spillway.demands where name = demand)
    on conflict do nothing returning * into known;
  if found then insert into spillway.terms values (known.id); end if;
  update spillway.demands set owner = caller where name = demand and owner is null and caller is not null;
  update spillway.demands set default_deadline = spillway.ms(deadline_ms)
    where name = demand and owner = caller
      and default_deadline is distinct from spillway.ms(deadline_ms);
  select * into strict known from spillway.demands where name = demand;
  return known;
end $$;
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
    update spillway.terms set
      term = case when held_term > 0 then term
        else greatest(term + 1, spillway.to_us(clock_timestamp()) / 1000) end,
      node = node_id, incarnation = node_incarnation, server = spillway.server(),
      expires_at = clock_timestamp() + interval '5 s'
    where demand = demand_id returning * into t;
  else
    select * into t from spillway.terms where demand = demand_id;
    if not found then return null; end if;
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
$file$;
    if installed < 2 or to_regclass('spillway.loaded') is null then
      execute $file$
create or replace view spillway.loaded as select
  row_id, demand, secret, state, priority, tenant, ordering_key, position, ready_at, state_at,
  true as has_job,
  unique_key is not null and position is not null and (state < 'done' or state = 'dead') as is_of_key,
  unique_key, keeps_existing, merged_into, added_at, released_at, null::bigint as running_row_id,
  spillway.in_ms(recorded_at - added_at) as added_ms_ago,
  coalesce(octet_length(request), 0) + coalesce(octet_length(record), 0) as size,
  spillway.to_us(ready_at) as ready_us,
  spillway.in_ms(statement_timestamp() - recorded_at) as age_ms,
  spillway.in_ms(ready_at - recorded_at) as ready_in_ms,
  spillway.in_ms(
    case state when 'delayed' then state_at when 'unmerged' then ready_at end - recorded_at) as due_in_ms,
  spillway.in_ms(deadline_at - recorded_at) as deadline_in_ms,
  date_part('epoch', run_at) * 1000 as run_at_ms,
  sequence, contract_tag, idempotency_key, kind, batch, options, request, record
from spillway.jobs;
$file$;
    end if;
    execute $file$
create or replace function spillway.new_secret() returns bytea language sql
return substr(sha256(uuid_send(gen_random_uuid())), 1, 8);
create or replace function spillway.job_id(demand text, row_id bigint, secret bytea) returns text
language plpgsql stable as $$
declare
  demand_field bytea := set_byte(decode('2a00', 'hex'), 1, length(demand))
    || convert_to(demand, 'UTF8');
  node_id_field constant bytea := decode('0a02', 'hex') || 'pg'::bytea;
  incarnation_field constant bytea := decode('1001', 'hex');
  sequence_of_row_0 constant bigint := x'1880808080808001'::bigint;
  sequence_field bytea := int8send(sequence_of_row_0 |
    ((row_id & 127) << 48) | ((row_id >> 7 & 127) << 40) | ((row_id >> 14 & 127) << 32) |
    ((row_id >> 21 & 127) << 24) | ((row_id >> 28 & 127) << 16) | ((row_id >> 35 & 127) << 8));
  mac_field bytea := decode('21', 'hex') || secret;
  message bytea := demand_field || node_id_field || incarnation_field || sequence_field || mac_field;
begin
  return translate(encode(message, 'base64'), '+/=' || chr(10), '-_');
end $$;
create or replace function spillway.added_state(state spillway.state, is_later boolean) returns text
language sql stable
return case when state = 'unmerged' and is_later then 'delayed' else state::text end;
create or replace function spillway.earlier_add(demand_id int, given jsonb)
returns table (row_id bigint, secret bytea, state text) language plpgsql as $$
begin
  return query select i.row_id, i.secret, spillway.added_state(i.state, ready_at > recorded_at)
  from spillway.jobs i where demand = demand_id and receipt = given ->> 'receipt';
  if found then return; end if;
  return query select i.row_id, i.secret, case
    when digest = given ->> 'digest' or (contract_tag is null) <> (given ->> 'contractTag' is null)
    then spillway.added_state(i.state, ready_at > recorded_at) else 'conflict' end
  from spillway.jobs i where demand = demand_id and idempotency_key = given #>> '{options, idempotencyKey}'
    and tenant = coalesce(given #>> '{options, tenant}', '')
    and coalesce(kind, '') = coalesce(given #>> '{options, kind}', '');
end $$;
create or replace function spillway.insert_job(job spillway.jobs) returns spillway.jobs
language plpgsql as $$
declare
  earlier record;
begin
  job.row_id := nextval('spillway.row_ids');
  job.position := case when num_nonnulls(job.ordering_key, job.unique_key) > 0 then job.row_id end;
  job.secret := spillway.new_secret();
  job.state := case when job.ready_at > job.recorded_at then 'delayed' else 'ready' end;
  job.state_at := case when job.state = 'delayed' then job.ready_at end;
  if job.unique_key is not null then
    job.state := 'unmerged';
    job.state_at := job.recorded_at;
  end if;
  if num_nonnulls(job.idempotency_key, job.unique_key) > 0 then
    job.added_at := job.recorded_at;
  end if;
  for attempt in 1 .. 5 loop
    insert into spillway.jobs values (job.*) on conflict do nothing;
    if found then return job; end if;
    select * into earlier from spillway.earlier_add(job.demand, jsonb_build_object(
      'digest', job.digest,
      'options', jsonb_build_object(
        'idempotencyKey', job.idempotency_key, 'tenant', job.tenant, 'kind', job.kind)));
    continue when not found;
    job.row_id := earlier.row_id;
    job.secret := earlier.secret;
    return case when earlier.state <> 'conflict' then job end;
  end loop;
  raise 'the row id % is in use. Set the sequence spillway.row_ids above the row ids of spillway.jobs', job.row_id;
end $$;
create or replace function spillway.refuse(code text, detail text) returns void language plpgsql as $$
begin
  raise invalid_parameter_value using message = code || ': ' || detail;
end $$;
create or replace function spillway.check_key(name text, key text) returns void language plpgsql as $$
begin
  if length(key) not between 1 and 256 then
    perform spillway.refuse('INVALID_ARGUMENT',
      format('%s has %s characters. It must have 1 to 256.', name, length(key)));
  elsif key ~ ('[' || chr(1) || '-' || chr(31) || chr(127) || ']') then
    perform spillway.refuse('INVALID_ARGUMENT', name || ' has a control character. Remove it.');
  end if;
end $$;
create or replace function spillway.add(
  demand text,
  request jsonb,
  priority int default null,
  run_at timestamptz default null,
  deadline_at timestamptz default null,
  tenant text default null,
  ordering_key text default null,
  idempotency_key text default null,
  traceparent text default null,
  kind text default null,
  max_attempts int default null,
  unique_key text default null,
  if_exists text default null,
  delay interval default null,
  cron text default null,
  time_zone text default null
) returns text language plpgsql as $$
declare
  target spillway.demands;
  job spillway.jobs;
begin
  select * into target from spillway.demands t where t.name = add.demand;
  perform spillway.require_indexes('jobs_pkey', 'by_key');
  job.recorded_at := clock_timestamp();
  job.ready_at := greatest(job.recorded_at, run_at, job.recorded_at + delay);
  job.request := convert_to(request::text, 'UTF8');
  if target.id is null then
    perform spillway.refuse('UNKNOWN_DEMAND', format('No sidecar has registered the Demand %L in '
      'this database. Check its name, and that a pod of it runs with store Postgres. '
      'Without a sidecar, run "spillway postgres schema --demand NAME | psql".', demand));
  elsif request is null then
    perform spillway.refuse('INVALID_PAYLOAD', 'The request is null. Pass JSON, such as ''{}''.');
  elsif octet_length(job.request) > 16646144 then
    perform spillway.refuse('PAYLOAD_TOO_LARGE', format('The request has %s bytes, but at most '
      '16646144 are allowed. Send less.', octet_length(job.request)));
  elsif priority not between 0 and 9 then
    perform spillway.refuse('INVALID_ARGUMENT',
      format('priority is %s. It must be a whole number from 0 to 9.', priority));
  elsif kind collate "C" !~ '^[-A-Za-z0-9_.:/]{1,64}$' then
    perform spillway.refuse('INVALID_ARGUMENT', format(
      'kind is %s. Use 1 to 64 characters: letters, digits and _-.:/', to_json(left(kind, 80))));
  elsif max_attempts not between 1 and 100 then
    perform spillway.refuse('INVALID_ARGUMENT',
      format('max_attempts is %s. It must be a whole number from 1 to 100.', max_attempts));
  elsif run_at not between 'epoch' and job.recorded_at + interval '366 days' then
    perform spillway.refuse('INVALID_ARGUMENT',
      format('run_at is %s. It must be after 1970, and at most 366 days from now.', run_at));
  elsif delay not between '0' and '366 days' then
    perform spillway.refuse('INVALID_ARGUMENT',
      format('delay is %s. It must be from 0 to 366 days.', delay));
  elsif num_nonnulls(run_at, delay) = 2 then
    perform spillway.refuse('INVALID_ARGUMENT',
      'A job cannot have both run_at and delay. Leave one out.');
  elsif if_exists not in ('replace', 'keep') then
    perform spillway.refuse('INVALID_ARGUMENT',
      format('if_exists is %s. It must be replace or keep.', to_json(left(if_exists, 80))));
  elsif if_exists is not null and unique_key is null then
    perform spillway.refuse('INVALID_ARGUMENT',
      'if_exists needs a unique_key, by which the existing job is found.');
  elsif num_nonnulls(unique_key, ordering_key) = 2 then
    perform spillway.refuse('INVALID_ARGUMENT', 'A job cannot have both unique_key and '
      'ordering_key. Leave out ordering_key: jobs of one unique key run one at a time too.');
  elsif time_zone is not null and cron is null then
    perform spillway.refuse('INVALID_ARGUMENT', 'time_zone is that of cron. Give both, or neither.');
  elsif cron is not null and unique_key is null then
    perform spillway.refuse('INVALID_ARGUMENT',
      'cron needs a unique_key, by which the schedule is changed and cancelled.');
  elsif cron is not null and starts_with(unique_key collate "C", 'spec.schedules/') then
    perform spillway.refuse('INVALID_ARGUMENT',
      'unique_key begins with spec.schedules/, as only the manifest''s schedules may.');
  elsif cron is not null and num_nonnulls(delay, run_at, deadline_at, idempotency_key) > 0 then
    perform spillway.refuse('INVALID_ARGUMENT',
      'A schedule takes no delay, run_at, deadline_at or idempotency_key. Leave them out.');
  elsif deadline_at <= job.ready_at or deadline_at > job.ready_at + interval '168 hours' then
    perform spillway.refuse('INVALID_ARGUMENT', format('deadline_at is %s. It must be after %s, '
      'when the job can start, and by at most 7 days.', deadline_at, job.ready_at));
  end if;
  perform spillway.check_key(k.name, k.key) from (values
    ('tenant', tenant), ('ordering_key', ordering_key), ('unique_key', unique_key),
    ('idempotency_key', idempotency_key), ('cron', cron), ('time_zone', time_zone)) k (name, key)
  where k.key is not null;
  job.demand := target.id;
  job.priority := coalesce(priority, 4);
  job.run_at := run_at;
  job.deadline_at := case when cron is null
    then coalesce(deadline_at, job.ready_at + target.default_deadline) end;
  job.tenant := coalesce(tenant, '');
  job.ordering_key := ordering_key;
  job.idempotency_key := idempotency_key;
  job.unique_key := unique_key;
  job.keeps_existing := if_exists = 'keep';
  job.kind := kind;
  if traceparent collate "C" !~ '^[!-~]{1,128}$' then traceparent := null; end if;
  job.options := nullif(jsonb_strip_nulls(jsonb_build_object('traceparent', traceparent,
    'maxAttempts', max_attempts, 'cron', cron, 'timeZone', time_zone)), '{}');
  if idempotency_key is not null then job.digest := encode(sha256(job.request), 'base64'); end if;
  job := spillway.insert_job(job);
  if job.row_id is null then
    perform spillway.refuse('IDEMPOTENCY_CONFLICT',
      'The idempotency key was already used for another request. Use a new key for new work.');
  end if;
  return spillway.job_id(demand, job.row_id, job.secret);
end $$;
create or replace function spillway.keys_lock(demand_id int) returns bigint language sql immutable
return x'5370696c00000000'::bigint + demand_id;
create or replace function spillway.default_deadlines(demand_ids int[]) returns interval[]
language plpgsql as $$
declare
  deadlines interval[] := array(select t.default_deadline from unnest(demand_ids) demand_id,
    lateral (select default_deadline from spillway.demands t where t.id = demand_id limit 1) t);
begin
  if cardinality(deadlines) < cardinality(demand_ids) then raise 'a Demand was dropped'; end if;
  return deadlines;
end $$;
create or replace function spillway.insert_adds(demand_ids int[], adds jsonb, requests bytea, of_batch text)
returns table (row_id bigint, secret bytea, state text) language plpgsql as $$
declare
  deadlines interval[] := spillway.default_deadlines(demand_ids);
  row_ids bigint[] := array(
    select nextval('spillway.row_ids') from generate_series(1, jsonb_array_length(adds)));
  seed bytea := uuid_send(gen_random_uuid());
  new_ids bigint[];
  secrets bytea[];
  states text[];
  next_new int := 1;
begin
  perform spillway.require_indexes('jobs_pkey', 'by_key', 'by_receipt');
  if jsonb_path_exists(adds, '$[*].options.idempotencyKey') then
    perform pg_advisory_xact_lock_shared(spillway.keys_lock(demand_id)) from unnest(demand_ids) demand_id;
  end if;
  with inserted as (
    insert into spillway.jobs as i (row_id, demand, secret, position, state, state_at, recorded_at,
      added_at, run_at, ready_at, deadline_at, contract_tag, priority, tenant, ordering_key,
      idempotency_key, unique_key, keeps_existing, digest, receipt, kind, options, batch, request)
    select row_ids[n], demand_ids[at + 1], substr(sha256(seed || int8send(n)), 1, 8),
      case when num_nonnulls(o ->> 'orderingKey', unique_key) > 0 then row_ids[n] end,
      case when unique_key is not null then 'unmerged'::spillway.state
        when ready_at > t then 'delayed' else 'ready' end,
      case when unique_key is not null then t when ready_at > t then ready_at end, t,
      case when num_nonnulls(receipt, o ->> 'idempotencyKey', unique_key) > 0 then t end,
      run_at, ready_at,
      case when o -> 'cron' is null
        then coalesce(t + spillway.ms((o ->> 'deadlineMs')::float8), ready_at + deadlines[at + 1]) end,
      tag, coalesce((o ->> 'priority')::int, 4), coalesce(o ->> 'tenant', ''),
      o ->> 'orderingKey', o ->> 'idempotencyKey', unique_key, (o ->> 'keepExisting')::boolean,
      digest, receipt, o ->> 'kind',
      nullif(o - array['priority', 'delayMs', 'runAtEpochMs', 'deadlineMs', 'tenant',
        'orderingKey', 'idempotencyKey', 'kind', 'uniqueKey', 'keepExisting'], '{}'),
      of_batch, substr(requests, start, length)
    from (
      select *, clock_timestamp() as t, o ->> 'uniqueKey' as unique_key,
        to_timestamp((o ->> 'runAtEpochMs')::float8 / 1000) as run_at,
        spillway.ms((o ->> 'delayMs')::float8) as delay
      from rows from (jsonb_to_recordset(adds)
        as (at int, start int, length int, "contractTag" int, receipt text, digest text, options jsonb)
      ) with ordinality a (at, start, length, tag, receipt, digest, o, n)) given,
      lateral (select greatest(t, run_at, t + delay) as ready_at) due
    on conflict do nothing
    returning i.row_id, i.secret, spillway.added_state(i.state, i.ready_at > i.recorded_at) as state)
  select array_agg(i.row_id), array_agg(i.secret), array_agg(i.state)
    into new_ids, secrets, states from inserted i;
  for n in 1 .. cardinality(row_ids) loop
    if row_ids[n] = new_ids[next_new] then
      row_id := row_ids[n];
      secret := secrets[next_new];
      state := states[next_new];
      next_new := next_new + 1;
    else
      select * into strict row_id, secret, state
      from spillway.earlier_add(demand_ids[(adds -> (n - 1) ->> 'at')::int + 1], adds -> (n - 1));
    end if;
    return next;
  end loop;
  if next_new <= cardinality(row_ids) then
    perform from spillway.demands t where t.id = demand_ids[1] for key share;
  end if;
end $$;
create or replace function spillway.add_all(demand_ids int[], adds jsonb, requests bytea, is_careful boolean,
  lock_ms int default 0)
returns table (row_id bigint, secret bytea, state text) language plpgsql as $$
declare
  one jsonb;
begin
  perform spillway.commit_durably();
  if not is_careful then
    perform set_config('lock_timeout', lock_ms::text, true);
    return query select * from spillway.insert_adds(demand_ids, adds, requests, null);
    return;
  end if;
  set local lock_timeout = '5s';
  perform from spillway.demands t where t.id = demand_ids[1];
  perform pg_advisory_xact_lock(spillway.keys_lock(demand_id)) from unnest(demand_ids) demand_id;
  set local lock_timeout = '5ms';
  begin
    return query select * from spillway.insert_adds(demand_ids, adds, requests, null);
    return;
  exception when lock_not_available or deadlock_detected then null;
  end;
  for one in select jsonb_array_elements(adds) loop
    begin
      return query select * from spillway.insert_adds(demand_ids, jsonb_build_array(one), requests, null);
    exception when lock_not_available or deadlock_detected then
      return query select null::bigint, null::bytea, 'busy';
    end;
  end loop;
end $$;
create or replace function spillway.add_plain(demand_ids int[], demand_ats int[], contract_tags int[],
  receipts text[], secrets bytea, request_starts int[], request_lengths int[], requests bytea,
  priorities smallint[], tenants text[], kinds text[], other_options jsonb[], lock_ms int)
returns jsonb language plpgsql as $$
declare
  deadlines interval[];
  row_ids bigint[];
begin
  perform spillway.commit_durably();
  perform set_config('lock_timeout', lock_ms::text, true);
  deadlines := spillway.default_deadlines(demand_ids);
  perform spillway.require_indexes('jobs_pkey', 'by_key', 'by_receipt');
  row_ids := array(select nextval('spillway.row_ids') from generate_series(1, cardinality(receipts)));
  insert into spillway.jobs (row_id, demand, secret, state, recorded_at, added_at, ready_at, deadline_at,
    contract_tag, priority, tenant, receipt, kind, options, request)
  select row_id, demand_ids[at + 1], substr(secrets, 8 * n::int - 7, 8), 'ready', t, t, t,
    t + deadlines[at + 1], tag, coalesce(priority, 4), coalesce(tenant, ''), receipt, kind, options,
    substr(requests, start, length)
  from (select *, clock_timestamp() as t
    from unnest(row_ids, demand_ats, contract_tags, receipts, request_starts, request_lengths, priorities,
        tenants, kinds, other_options)
      with ordinality a (row_id, at, tag, receipt, start, length, priority, tenant, kind, options, n)) given;
  return to_jsonb(row_ids);
exception when unique_violation then
  return null;
end $$;
$file$;
execute $file$
create or replace function spillway.has_open_rows(demand_id int, batch_id text) returns boolean
language plpgsql stable as $$
begin
  return (select row_id from spillway.jobs where demand = demand_id and batch = batch_id and state < 'done'
    order by row_id + 0 desc limit 1) is not null;
end $$;
create or replace function spillway.open_rows(demand_id int, batch_id text, b spillway.batches)
returns bigint language sql stable
return case when spillway.has_open_rows(demand_id, batch_id)
  then greatest(1, b.added - b.done - b.dead - b.cancelled - b.expired) else 0 end;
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
    if greatest(known.added + jsonb_array_length(adds), page_number + 1) > 4000000000 then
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
  perform from spillway.batches where demand = demand_id and id = batch_id for key share;
  return (select jsonb_strip_nulls(jsonb_build_object('isKnown', b.id is not null,
      'pages', b.pages, 'cursor', encode(b.cursor, 'base64'), 'isSealed', b.is_sealed,
      'wasCancelled', b.was_cancelled, 'isSaved', b.is_saved, 'added', b.added,
      'open', spillway.open_rows(demand_id, batch_id, b), 'done', b.done, 'dead', b.dead,
      'cancelled', b.cancelled, 'expired', b.expired, 'inserted', inserted))
    from (select) one left join spillway.batches b on b.demand = demand_id and b.id = batch_id);
end $$;
create or replace function spillway.cancel_batch(demand_id int, batch_id text)
returns void language plpgsql as $$
begin
  perform spillway.commit_durably();
  insert into spillway.batches values (demand_id, batch_id) on conflict do nothing;
  perform from spillway.batches where demand = demand_id and id = batch_id for no key update;
  update spillway.batches set is_sealed = true, was_cancelled = true, moved_at = default
  where demand = demand_id and id = batch_id
    and (not is_sealed or spillway.has_open_rows(demand_id, batch_id));
end $$;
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
$file$;
execute $file$
create or replace function spillway.without_job(r spillway.loaded) returns spillway.loaded
language plpgsql as $$
begin
  r.has_job := false;
  r.request := null;
  r.record := null;
  return r;
end $$;
create or replace function spillway.start(demand_id int, held_term bigint)
returns jsonb language plpgsql as $$
begin
  perform spillway.fence(demand_id, held_term, false);
  return jsonb_build_object('states', (
    select coalesce(jsonb_agg(jsonb_build_object('sequence', sequence,
      'ageMs', spillway.in_ms(clock_timestamp() - recorded_at),
      'record', encode(record, 'base64'))), '[]')
    from spillway.records where demand = demand_id));
end $$;
create or replace function spillway.start_rows(demand_id int, max_outcomes int, max_bytes int)
returns setof spillway.loaded language plpgsql as $$
begin
  return query select * from spillway.loaded where demand = demand_id and state = 'running';
  return query select l.* from (
    select row_id, state_at, sum(size) over (order by state_at desc, row_id) as total from (
      (select row_id, state_at, size from spillway.loaded where demand = demand_id and state = 'done'
        order by state_at desc limit max_outcomes)
      union all
      (select row_id, state_at, size from spillway.loaded where demand = demand_id and state = 'dead'
        order by state_at desc limit max_outcomes)
      order by state_at desc limit max_outcomes) last) sized
    join spillway.loaded l on l.row_id = any (array[sized.row_id])
    where total <= max_bytes order by sized.state_at;
end $$;
create or replace function spillway.load(demand_id int, priorities smallint[], tenants text[],
  from_us bigint[], counts int[], known_row_ids bigint[], max_bytes int,
  has_room_for_one boolean default true) returns setof spillway.loaded language plpgsql as $$
declare
  r spillway.loaded;
  bytes bigint := 0;
  busy_keys text[] := '{}';
  firsts bigint[] := '{}';
  first bigint;
  scoped_key text;
begin
  for r in select found.* from unnest(priorities, tenants, from_us, counts) l (priority, key, us, count),
    lateral (select * from spillway.loaded i
      where i.demand = demand_id and i.state = 'ready' and i.priority = l.priority
        and i.tenant = l.key and i.ready_at >= spillway.from_us(l.us - 1)
        and i.row_id not in (select unnest(known_row_ids))
      order by i.ready_at, i.row_id limit l.count) found
  loop
    if r.ordering_key is not null then
      scoped_key := r.tenant || chr(10) || r.ordering_key;
      first := firsts[array_position(busy_keys, scoped_key)];
      if first is null then
        first := spillway.first_of_key(demand_id, r.tenant, r.ordering_key);
        if r.row_id <> first then
          busy_keys := busy_keys || scoped_key;
          firsts := firsts || first;
        end if;
      end if;
      if r.row_id <> first then
        r.state := 'blocked';
        return next spillway.without_job(r);
        continue;
      end if;
    elsif r.is_of_key then
      return next spillway.without_job(r);
      continue;
    end if;
    if (bytes = 0 and has_room_for_one) or bytes + r.size <= max_bytes then
      return next r;
    else
      return next spillway.without_job(r);
    end if;
    bytes := bytes + r.size;
  end loop;
end $$;
create or replace function spillway.load_packed(demand_id int, priorities smallint[], tenants text[],
  from_us bigint[], counts int[], known_row_ids bigint[], max_row_bytes int) returns bytea
language plpgsql stable as $$
begin
  return (select case when count(packed) = count(*)
      then timestamptz_send(statement_timestamp()) || coalesce(string_agg(packed, ''), '') end
    from unnest(priorities, tenants, from_us, counts) with ordinality l (priority, key, us, count, at),
    lateral (select case when num_nonnulls(ordering_key, unique_key) = 0
          and coalesce(octet_length(request), 0) + coalesce(octet_length(record), 0) <= max_row_bytes
        then record_send(row(l.at, row_id, secret, ready_at, recorded_at, deadline_at, run_at, sequence,
          contract_tag, idempotency_key, kind, batch, options::text, request, record)) end as packed
      from spillway.jobs i
      where i.demand = demand_id and i.state = 'ready' and i.priority = l.priority
        and i.tenant = l.key and i.ready_at >= spillway.from_us(l.us - 1)
        and i.row_id not in (select unnest(known_row_ids))
      order by i.ready_at, i.row_id limit l.count) found);
end $$;
create or replace function spillway.first_of_key(demand_id int, of_tenant text, key text) returns bigint
language plpgsql stable as $$
begin
  return (select row_id from spillway.jobs
    where demand = demand_id and ordering_key = key and tenant = of_tenant and state < 'done'
    order by position limit 1);
end $$;
create or replace function spillway.block(demand_id int, held_term bigint, row_ids bigint[], max_followers int,
  lock_ms int default 0) returns void
language plpgsql as $$
declare
  tenants text[];
  keys text[];
  positions bigint[];
begin
  perform set_config('lock_timeout', lock_ms::text, true);
  perform spillway.fence(demand_id, held_term, true);
  select array_agg(tenant), array_agg(ordering_key), array_agg(last) into tenants, keys, positions from (
    select tenant, ordering_key, max(position) as last from spillway.jobs where row_id = any (row_ids)
    group by tenant, ordering_key) k;
  row_ids := row_ids || array(select next.row_id
    from unnest(tenants, keys, positions) k (tenant, key, last), lateral (
      select row_id from spillway.jobs
      where demand = demand_id and ordering_key = k.key and tenant = k.tenant and state < 'done'
        and position > k.last
      order by position limit max_followers / cardinality(keys)) next);
  update spillway.jobs i set state = 'blocked', state_at = clock_timestamp()
    where i.row_id = any (row_ids) and i.state::text = 'ready';
end $$;
create or replace function spillway.fetch(demand_id int, row_ids bigint[], watched_row_ids bigint[],
  add_row_ids bigint[], max_bytes int) returns setof spillway.loaded language plpgsql as $$
declare
  r spillway.loaded;
  bytes bigint := 0;
  at int := 0;
  wanted bigint;
  pointer spillway.loaded;
  followed bigint[] := '{}';
begin
  foreach wanted in array row_ids || watched_row_ids || add_row_ids loop
    at := at + 1;
    select * into r from spillway.loaded where row_id = wanted;
    continue when not found or r.demand <> demand_id or r.state = 'dropped';
    continue when at > cardinality(row_ids) + cardinality(watched_row_ids) and r.state <> 'unmerged';
    if r.state = 'merged' then
      pointer := r;
      select * into r from spillway.loaded where row_id = pointer.merged_into;
      continue when not found or r.state = 'dropped';
      return next spillway.without_job(pointer);
      continue when r.row_id = any (followed);
      followed := followed || r.row_id;
    end if;
    if r.is_of_key or (at > cardinality(row_ids) and r.state < 'done') then
      return next spillway.without_job(r);
      continue;
    end if;
    if bytes = 0 or bytes + r.size <= max_bytes then
      return next r;
    else
      return next spillway.without_job(r);
    end if;
    bytes := bytes + r.size;
  end loop;
end $$;
create or replace function spillway.write(demand_ids int[], held_terms bigint[], row_ids bigint[],
  states spillway.state[], sequences bigint[] default null, record_starts int[] default null,
  record_lengths int[] default null, records bytea default null, due_ms float8[] default null,
  deadline_ms float8[] default null, moves text[] default null, codes text[] default null,
  patterns text[] default null, failed_ms float8[] default null, are_retries boolean[] default null,
  other_changes jsonb[] default null, lock_ms int default 0)
returns jsonb language plpgsql as $$
declare
  t timestamptz := clock_timestamp();
  changed int := 0;
  own record;
  results jsonb[] := array_fill('{}'::jsonb, array[cardinality(demand_ids)]);
begin
  perform set_config('lock_timeout', lock_ms::text, true);
  for at in 1 .. cardinality(demand_ids) loop
    perform spillway.fence(demand_ids[at], held_terms[at],
      cardinality(row_ids) > 0 or other_changes[at] is not null);
    continue when other_changes[at] is null;
    perform spillway.write_others(demand_ids[at], other_changes[at]);
  end loop;
  if cardinality(row_ids) = 0 then return to_jsonb(results); end if;
  for own in with updated as (
    update spillway.jobs i set
      state = c.state, sequence = c.sequence, code = c.code, pattern = c.pattern,
      recorded_at = t, is_retry = c.is_retry,
      unserved_kind = case when c.move = 'unserved' then coalesce(i.kind, '*') end,
      state_at = case when c.move = 'superseded' and i.state = 'dead' then i.state_at
        else t + spillway.ms(coalesce(c.due_ms, 0)) end,
      released_at = case when i.unique_key is not null and i.state = 'running'
        then t else i.released_at end,
      since_at = case when c.state < 'done'
        then coalesce(t - spillway.ms(c.failed_ms), i.since_at, i.recorded_at) end,
      record = substr(records, c.start, c.length),
      request = case when c.state <= 'running' or c.state = 'dead' then i.request end,
      ready_at = case when c.move is null then i.ready_at
        else t + spillway.ms(coalesce(c.due_ms, 0)) end,
      position = case when i.position is null or c.move = 'superseded' then null
        when c.move = 'redriven' or i.state = 'unmerged' then nextval('spillway.row_ids')
        when c.state = 'running' and i.ordering_key is not null then 0
        else i.position end,
      deadline_at = case when c.move = 'redriven'
        then t + spillway.ms(c.deadline_ms) else i.deadline_at end
    from unnest(row_ids, states, sequences, record_starts, record_lengths, due_ms, deadline_ms,
        moves, codes, patterns, failed_ms, are_retries)
      c (row_id, state, sequence, start, length, due_ms, deadline_ms, move, code, pattern,
        failed_ms, is_retry)
    where i.row_id = any (array[c.row_id]) and i.state::text <> 'dropped'
    returning i.tenant, i.ordering_key, i.state >= 'done' or c.move = 'redriven' as has_left,
      i.demand, i.batch, i.state, c.move,
      case when i.batch is not null and (i.state >= 'done' or c.move = 'redriven')
        then (select o.state from spillway.jobs o where o.row_id = i.row_id) end as old_state
  )
  select demand, array_position(demand_ids, demand) as at,
    count(*) filter (where move is distinct from 'superseded') as changed,
    array_agg(tenant) filter (where ordering_key is not null and has_left) as tenants,
    array_agg(ordering_key) filter (where ordering_key is not null and has_left) as keys,
    array_agg(batch) filter (where old_state is not null) as batches,
    array_agg(old_state) filter (where old_state is not null) as olds,
    array_agg(state) filter (where old_state is not null) as news
    from updated group by demand
  loop
    changed := changed + own.changed;
    if own.batches is not null then
      perform spillway.count_ends(own.demand, own.batches, own.olds, own.news);
    end if;
    continue when own.keys is null;
    results[own.at] := jsonb_build_object('freed', spillway.free_keys(own.demand, own.tenants, own.keys));
  end loop;
  if changed < cardinality(row_ids) - cardinality(array_positions(moves, 'superseded')) then
    raise 'a row of the queue was deleted while its job was in use' using errcode = 'SW001';
  end if;
  return to_jsonb(results);
end $$;
create or replace function spillway.free_keys(demand_id int, tenants text[], keys text[]) returns jsonb
language plpgsql as $$
declare
  result jsonb;
begin
  with freed as (
    update spillway.jobs i set state = 'ready'
    where i.row_id = any (array(select spillway.first_of_key(demand_id, k.tenant, k.key)
        from unnest(tenants, keys) k (tenant, key) group by k.tenant, k.key))
      and i.state::text = 'blocked'
    returning i.priority, i.tenant, i.ready_at
  )
  select jsonb_agg(jsonb_build_object(
    'priority', priority, 'key', tenant, 'fromUs', spillway.to_us(ready_at)))
    into result from (select priority, tenant, min(ready_at) as ready_at from freed
      group by priority, tenant limit 64) lanes;
  return result;
end $$;
create or replace function spillway.write_adds(demand_id int, adds jsonb)
returns void language plpgsql as $$
declare
  t timestamptz := clock_timestamp();
  deadline interval := (select default_deadline from spillway.demands where id = demand_id);
begin
  insert into spillway.jobs (row_id, position, demand, secret, state, state_at, recorded_at, added_at,
    ready_at, run_at, deadline_at, priority, tenant, unique_key, kind, options, contract_tag, request)
  select a.id, a.id, demand_id, spillway.new_secret(), 'unmerged', t, t, t,
    least(t, a.run_at), a.run_at, case when a.run_at is not null then t + deadline end,
    coalesce(s.priority, 4), coalesce(s.tenant, ''), a.options ->> 'uniqueKey', a.options ->> 'kind',
    nullif(a.options - array['priority', 'runAtEpochMs', 'tenant', 'kind', 'uniqueKey'], '{}'),
    case when a.request is null then s.contract_tag else 0 end,
    coalesce(decode(a.request, 'base64'), s.request)
  from (select *, nextval('spillway.row_ids') as id,
      to_timestamp((options ->> 'runAtEpochMs')::float8 / 1000) as run_at
    from jsonb_to_recordset(adds) as given ("scheduleRowId" bigint, options jsonb, request text)) a
    left join lateral (select * from spillway.jobs where row_id = a."scheduleRowId" limit 1) s on true;
end $$;
create or replace function spillway.write_others(demand_id int, changes jsonb)
returns void language plpgsql as $$
declare
  t timestamptz := clock_timestamp();
  tenants text[];
  keys text[];
  batches text[];
  olds spillway.state[];
  news spillway.state[];
  changed bigint;
  deleted bigint[] := array(select jsonb_array_elements_text(changes -> 'deleted')::bigint);
begin
  for changed in select * from jsonb_to_recordset(changes -> 'states') as s (sequence bigint) loop
    delete from spillway.records where demand = demand_id and sequence = changed;
  end loop;
  insert into spillway.records
  select demand_id, s.sequence, t, decode(s.record, 'base64')
  from jsonb_to_recordset(changes -> 'states') as s (sequence bigint, record text)
  where s.record is not null;
  if changes -> 'merges' <> '[]' then perform spillway.write_merges(changes -> 'merges'); end if;
  if changes -> 'adds' <> '[]' then perform spillway.write_adds(demand_id, changes -> 'adds'); end if;
  if cardinality(deleted) = 0 then return; end if;
  select array_agg(batch) filter (where batch is not null), array_agg(state) filter (where batch is not null),
    array_agg('dead'::spillway.state) filter (where batch is not null), array_agg(tenant), array_agg(ordering_key)
    into batches, olds, news, tenants, keys from spillway.jobs
    where row_id = any (deleted) and state::text::spillway.state < 'done';
  perform spillway.delete_rows(deleted);
  if keys is not null then perform spillway.free_keys(demand_id, tenants, keys); end if;
  if batches is not null then perform spillway.count_ends(demand_id, batches, olds, news); end if;
end $$;
create or replace function spillway.wake_kind(demand_id int, of_kind text, max_rows int) returns int
language plpgsql as $$
declare
  t timestamptz := clock_timestamp();
  has_no_tenant boolean;
  due bigint[] := '{}';
begin
  foreach has_no_tenant in array array[true, false] loop
    due := due || array(select row_id from generate_series(9, 0, -1) p, lateral (
      select row_id from spillway.jobs
      where demand = demand_id and state = 'delayed' and coalesce(unserved_kind, '') = of_kind
        and (tenant = '') = has_no_tenant and priority = p and state_at <= t
      order by state_at for update skip locked) i limit max_rows - cardinality(due));
  end loop;
  if cardinality(due) > 0 then update spillway.jobs set state = 'ready' where row_id = any (due); end if;
  return cardinality(due);
end $$;
create or replace function spillway.wake_lanes(demand_id int, of_kind text, max_lanes int, after_lane jsonb)
returns jsonb language plpgsql as $$
declare
  t timestamptz := clock_timestamp();
  at_priority smallint := coalesce((after_lane ->> 'priority')::smallint, 0);
  at_tenant text := coalesce(after_lane ->> 'key', '');
  due_at timestamptz;
  priorities smallint[];
  tenants text[];
  due bigint[];
begin
  for count in 1 .. max_lanes loop
    select priority, tenant, state_at into at_priority, at_tenant, due_at from spillway.jobs
    where demand = demand_id and state = 'delayed' and coalesce(unserved_kind, '') = of_kind and tenant <> ''
      and (priority, tenant) > (at_priority, at_tenant)
    order by priority, tenant, state_at limit 1;
    exit when not found;
    continue when due_at > t;
    priorities := priorities || at_priority;
    tenants := tenants || at_tenant;
  end loop;
  due := array(select row_id from unnest(priorities, tenants) lane (priority, tenant), lateral (
    select row_id from spillway.jobs
    where demand = demand_id and state = 'delayed' and coalesce(unserved_kind, '') = of_kind and tenant <> ''
      and priority = lane.priority and tenant = lane.tenant and state_at <= t
    order by state_at limit greatest(1, max_lanes / 4 / cardinality(tenants)) for update skip locked) i);
  update spillway.jobs set state = 'ready' where row_id = any (due);
  return case when at_tenant is not null
    then jsonb_build_object('priority', at_priority, 'key', at_tenant) end;
end $$;
create or replace function spillway.wake(demand_id int, max_rows int, unserved text[], probes int, after_lane jsonb,
  out is_crowded boolean, out last_lane jsonb)
language plpgsql as $$
declare
  of_kind text := (select coalesce(unserved_kind, '') from spillway.jobs
    where demand = demand_id and state = 'delayed' order by 1 limit 1);
  woken int := 0;
begin
  while of_kind is not null loop
    woken := woken + spillway.wake_kind(demand_id, of_kind,
      case when of_kind = any (array_replace(unserved, '', '*')) then probes else max_rows - woken end);
    exit when woken >= max_rows;
    select coalesce(unserved_kind, '') into of_kind from spillway.jobs
    where demand = demand_id and state = 'delayed' and coalesce(unserved_kind, '') > of_kind
    order by 1 limit 1;
  end loop;
  is_crowded := woken >= max_rows;
  if is_crowded then last_lane := spillway.wake_lanes(demand_id, of_kind, max_rows, after_lane); end if;
end $$;
create or replace function spillway.poll(demand_ids int[]) returns int[] language plpgsql as $$
declare
  t timestamptz := clock_timestamp();
begin
  return array(select demand_id from unnest(demand_ids) demand_id where coalesce(
    (select true from spillway.jobs where demand = demand_id and state = 'ready'
      order by priority desc limit 1),
    (select true from spillway.jobs where demand = demand_id and state = 'unmerged'
      order by state_at limit 1),
    (select true from spillway.jobs where demand = demand_id and deadline_at <= t and state < 'running'
      order by deadline_at limit 1),
    (select unserved_kind is not null or exists (
      select from generate_series(0, 9) p, unnest(array[true, false]) has_no_tenant, lateral (
        select from spillway.jobs
        where demand = demand_id and state = 'delayed' and coalesce(unserved_kind, '') = ''
          and (tenant = '') = has_no_tenant and priority = p and state_at <= t
        order by state_at limit 1) due)
      from spillway.jobs where demand = demand_id and state = 'delayed'
      order by coalesce(unserved_kind, '') desc limit 1)));
end $$;
create or replace function spillway.scan(demand_id int, cursors jsonb, max_lanes int, unserved text[] default '{}',
  probes int default 0, last_woken jsonb default null, last_merged jsonb default null) returns jsonb
language plpgsql as $$
declare
  t timestamptz := clock_timestamp();
  woken record := spillway.wake(demand_id, 4 * max_lanes, unserved, probes, last_woken);
  until timestamptz;
  round jsonb;
  level record;
  lane record;
  after text;
  first text;
  lanes jsonb[] := '{}';
  adds bigint[] := spillway.next_unmerged_rows(demand_id, last_merged);
begin
  for level in select * from jsonb_to_recordset(cursors)
    as c (priority smallint, key text, "untilUs" bigint)
    where (select true from spillway.jobs where demand = demand_id and state = 'ready'
      and priority = c.priority order by tenant desc, ready_at desc limit 1)
  loop
    until := coalesce(spillway.from_us(level."untilUs"), 'infinity');
    after := level.key;
    first := null;
    for count in 1 .. max_lanes loop
      round := '{}';
      if after is not null then
        select tenant, ready_at into lane from spillway.jobs
        where demand = demand_id and state = 'ready' and priority = level.priority and tenant > after
          and ready_at <= until
        order by tenant, ready_at limit 1;
      end if;
      if after is null or not found then
        exit when level.key is null and first is not null;
        until := 'infinity';
        round := jsonb_build_object('roundUs', spillway.to_us(t));
        select tenant, ready_at into lane from spillway.jobs
        where demand = demand_id and state = 'ready' and priority = level.priority
        order by tenant, ready_at limit 1;
      end if;
      exit when not found or lane.tenant = first;
      after := lane.tenant;
      first := coalesce(first, after);
      lanes := lanes || (round || jsonb_build_object(
        'priority', level.priority, 'key', after, 'fromUs', spillway.to_us(lane.ready_at)));
    end loop;
  end loop;
  return jsonb_build_object('lanes', lanes, 'addRowIds', adds, 'lastWoken', woken.last_lane,
    'hasMoreDue', woken.is_crowded or cardinality(adds) = 500, 'overdueRowIds', array(
      select row_id from spillway.jobs where demand = demand_id and deadline_at <= t and state < 'running'
      order by deadline_at limit 500),
    'tookMs', spillway.in_ms(clock_timestamp() - t));
end $$;
create or replace procedure spillway.scan_all(calls jsonb, out results jsonb) language plpgsql as $$
begin
  select pg_catalog.jsonb_agg(
    spillway.scan(id, cursors, "maxLanes", "unservedKinds", probes, "lastWoken", "lastMerged"))
  into results from pg_catalog.jsonb_to_recordset(calls) as s (id int, cursors pg_catalog.jsonb,
    "maxLanes" int, "unservedKinds" pg_catalog.text[], probes int,
    "lastWoken" pg_catalog.jsonb, "lastMerged" pg_catalog.jsonb);
  commit;
end $$;
$file$;
execute $file$
create or replace function spillway.key_rows(demand_id int, row_ids bigint[], max_adds int, max_bytes bigint)
returns setof spillway.loaded language plpgsql stable as $$
declare
  key record;
  r spillway.loaded;
  last_job spillway.loaded;
  bytes bigint := 0;
begin
  for key in select named.*, ceil(max_adds::float8 / count(*) over ()) as adds
    from unnest(row_ids) with ordinality wanted (row_id, rank), lateral (
      select unique_key, tenant, coalesce(kind, '') as kind, options -> 'cron' is null as is_plain
      from spillway.jobs where row_id = wanted.row_id limit 1
    ) named group by 1, 2, 3, 4 order by min(rank)
  loop
    last_job := null;
    for r in select job.*
      from unnest('{ready, delayed, blocked, running, dead}'::spillway.state[]) s, lateral (
        select * from spillway.loaded
        where demand = demand_id and unique_key = key.unique_key and tenant = key.tenant
          and coalesce(kind, '') = key.kind and (options -> 'cron' is null) = key.is_plain
          and state = s and position > 0 offset 0) job
      order by state <> 'dead', position
    loop
      return next r;
      bytes := bytes + r.size;
      last_job := r;
    end loop;
    for r in select * from spillway.loaded
      where demand = demand_id and unique_key = key.unique_key and tenant = key.tenant
        and coalesce(kind, '') = key.kind and (options -> 'cron' is null) = key.is_plain
        and state = 'unmerged' order by position limit key.adds
    loop
      if last_job.state = 'running' or last_job.released_at > r.added_at then
        r.running_row_id := last_job.row_id;
      end if;
      return next r;
      bytes := bytes + r.size;
      exit when bytes >= max_bytes;
    end loop;
    exit when bytes >= max_bytes;
  end loop;
end $$;
create or replace function spillway.write_merges(merges jsonb) returns void language plpgsql as $$
declare
  t timestamptz := clock_timestamp();
  m record;
  newest spillway.jobs;
  last_add bigint;
begin
  for m in select * from jsonb_to_recordset(merges)
    as given ("jobRowId" bigint, "addRowIds" bigint[], "requestRowId" bigint)
  loop
    select * into newest from spillway.jobs where row_id = m."requestRowId";
    last_add := m."addRowIds"[cardinality(m."addRowIds")];
    if found then
      update spillway.jobs set request = newest.request, contract_tag = newest.contract_tag,
        deadline_at = newest.deadline_at, ready_at = least(ready_at, t), newest_add = last_add
      where row_id = m."jobRowId";
    else
      update spillway.jobs set newest_add = last_add where row_id = m."jobRowId";
    end if;
    update spillway.jobs set state = 'merged', state_at = t, merged_into = m."jobRowId",
      unique_key = null, request = null, options = null
    where row_id = any (m."addRowIds");
  end loop;
end $$;
create or replace function spillway.next_unmerged_rows(demand_id int, after_lane jsonb) returns bigint[]
language plpgsql stable as $$
declare
  above_all constant smallint := 10;
  at_priority smallint := coalesce((after_lane ->> 'priority')::smallint, above_all);
  at_tenant text := coalesce(after_lane ->> 'key', '');
  next record;
  priorities smallint[] := '{}';
  tenants text[] := '{}';
  share int;
  adds bigint[];
begin
  while cardinality(tenants) < 500 loop
    select priority, tenant into next from spillway.jobs
    where demand = demand_id and state = 'unmerged' and (priority, tenant) < (at_priority, at_tenant)
    order by priority desc, tenant desc limit 1;
    if not found then
      if at_priority = above_all then return '{}'; end if;
      at_priority := above_all;
      continue;
    end if;
    exit when (next.priority, next.tenant) = (priorities[1], tenants[1]);
    at_priority := next.priority;
    at_tenant := next.tenant;
    priorities := priorities || at_priority;
    tenants := tenants || at_tenant;
  end loop;
  share := ceil(500.0 / cardinality(tenants));
  loop
    adds := array(select row_id
      from unnest(priorities, tenants) with ordinality lane (priority, tenant, rank), lateral (
        select row_id, row_number() over () as turn from (select row_id from spillway.jobs
          where demand = demand_id and state = 'unmerged'
            and priority = lane.priority and tenant = lane.tenant
          order by ready_at limit share) first) i
      order by turn, rank limit 500);
    if cardinality(adds) = 500 or cardinality(adds) < share then return adds; end if;
    share := 4 * share;
  end loop;
end $$;
create or replace function spillway.unmerged_rows(demand_id int, of_tenant text, key text, through_row_id bigint)
returns bigint[] language plpgsql stable as $$
begin
  if key is null and of_tenant <> '' then
    return array(select row_id from unnest('{unmerged}'::spillway.state[]) s, lateral (
      select row_id from spillway.jobs where demand = demand_id and tenant = of_tenant and state = s
        and octet_length(tenant) > 0 and row_id + 0 <= through_row_id limit 500) i);
  elsif key is null then
    return array(select row_id from spillway.jobs
      where demand = demand_id and state = 'unmerged' and row_id + 0 <= through_row_id
      order by state_at limit 500);
  elsif of_tenant is null then
    return array(select row_id from spillway.jobs
      where demand = demand_id and unique_key = key and state = 'unmerged' and position <= through_row_id
      order by tenant, position limit 500);
  end if;
  return array(select row_id from spillway.jobs
    where demand = demand_id and unique_key = key and state = 'unmerged' and tenant = of_tenant
      and position <= through_row_id
    order by position limit 500);
end $$;
$file$;
execute $file$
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
create or replace function spillway.keyed_rows(demand_id int, states spillway.state[], filter jsonb)
returns bigint[] language plpgsql as $$
declare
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
create or replace function spillway.find(demand_id int, filter jsonb, states spillway.state[],
  named_row_ids bigint[], after_row_id bigint, through_row_id bigint, max_rows int)
returns jsonb language plpgsql as $$
declare
  direction text := case when jsonb_exists(filter, 'isDescending') then 'desc' else 'asc' end;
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
  named_row_ids := coalesce(named_row_ids, spillway.keyed_rows(demand_id, states, filter),
    spillway.tenant_rows(demand_id, states, filter ->> 'tenant'),
    spillway.rare_rows(demand_id, states, filter ->> 'kind'));
  if named_row_ids is not null then
    source := of_named;
  elsif jsonb_exists(filter, 'batch') then
    source := format(of_batch, '<', '>', direction) || ' union all ' ||
      format(of_batch, '>=', '<=', direction);
  end if;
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
  return result;
end $$;
$file$;
execute $file$
create or replace function spillway.sweep(demand_id int, outcomes_ms float8, dead_ms float8, keys_ms float8,
  saved_ms float8, unsaved_ms float8, max_rows int default 5000) returns int
language plpgsql as $$
declare
  t timestamptz := clock_timestamp();
  ended record;
  merged_ms float8 := least(outcomes_ms, keys_ms);
  old bigint[];
  idle record;
  deleted int;
  most int := 0;
begin
  for ended in select state::spillway.state, t - spillway.ms(age_ms) as before from (values
    ('done', outcomes_ms), ('cancelled', outcomes_ms), ('expired', outcomes_ms), ('dead', dead_ms),
    ('merged', merged_ms), ('dropped', 0)) s (state, age_ms)
  loop
    old := array(select row_id from spillway.jobs
      where demand = demand_id and state = ended.state and state not in ('ready', 'delayed')
        and state_at <= ended.before
      order by state_at limit max_rows for update skip locked);
    most := greatest(most, cardinality(old));
    continue when cardinality(old) = 0;
    if ended.state = 'merged' then
      with postponed as (
        update spillway.jobs i set
          state_at = least(t + least(t - added_at, '1 day'), case when added_at + spillway.ms(keys_ms) > t
            then added_at + spillway.ms(keys_ms - merged_ms) end),
          idempotency_key = case when spillway.key_until(i, keys_ms) > t then idempotency_key end
        where row_id = any (old) and (select job.state::text <> 'dropped'
            and (job.newest_add = i.row_id or i.added_at + spillway.ms(keys_ms) > t)
          from spillway.jobs job where job.row_id = i.merged_into)
        returning row_id)
      select array(select unnest(old) except select row_id from postponed) into old;
    end if;
    delete from spillway.jobs i where row_id = any (old)
      and greatest(spillway.key_until(i, keys_ms), spillway.receipt_until(i), t) = t;
    update spillway.jobs i set state = 'dropped',
      state_at = case when spillway.key_until(i, keys_ms) > t
        then spillway.key_until(i, keys_ms) else spillway.receipt_until(i) end,
      idempotency_key = case when spillway.key_until(i, keys_ms) > t then idempotency_key end,
      request = null, record = null, code = null, pattern = null, options = null,
      batch = null, ordering_key = null, unique_key = null
    where row_id = any (old);
  end loop;
  for idle in select is_saved, t - spillway.ms(age_ms) as before
    from (values (true, saved_ms), (false, unsaved_ms)) s (is_saved, age_ms)
  loop
    delete from spillway.batches where ctid = any (array(
      select ctid from spillway.batches
      where demand = demand_id and is_saved = idle.is_saved and moved_at <= idle.before
        and not spillway.has_open_rows(demand_id, id)
      order by moved_at limit max_rows for update skip locked));
    get diagnostics deleted = row_count;
    most := greatest(most, deleted);
  end loop;
  return most;
end $$;
create or replace function spillway.key_until(i spillway.jobs, keys_ms float8) returns timestamptz
language sql stable
return case when i.idempotency_key is not null then i.added_at + spillway.ms(keys_ms) end;
create or replace function spillway.receipt_until(i spillway.jobs) returns timestamptz language sql stable
return case when i.receipt is not null then i.added_at + interval '10 minutes' end;
create or replace function spillway.delete_rows(row_ids bigint[]) returns void language plpgsql as $$
declare
  t timestamptz := clock_timestamp();
begin
  delete from spillway.jobs i where row_id = any (row_ids) and greatest(spillway.receipt_until(i), t) = t;
  update spillway.jobs i set state = 'dropped', state_at = spillway.receipt_until(i), tenant = '',
    request = null, record = null, digest = null, code = null, pattern = null, options = null,
    kind = null, unserved_kind = null, batch = null, idempotency_key = null, ordering_key = null,
    unique_key = null
  where row_id = any (row_ids);
end $$;
create or replace function spillway.erase_keys(row_ids bigint[]) returns void language plpgsql as $$
begin
  perform spillway.commit_durably();
  perform spillway.delete_rows(array(select row_id from spillway.jobs
    where row_id = any (row_ids) and state::text in ('merged', 'dropped')));
end $$;
create or replace function spillway.count_waiting(demand_id int, restricted_tenants text[], max_tenants int)
returns jsonb language plpgsql as $$
begin
  return (select jsonb_build_object('ready', coalesce(sum(count), 0),
    'free', coalesce(sum(count) filter (where not is_restricted), 0),
    'tenants', coalesce(jsonb_agg(jsonb_build_array(tenant, count))
      filter (where is_restricted or rank <= max_tenants), '[]'),
    'blocked', (select count(*) from spillway.jobs where demand = demand_id and state = 'blocked'),
    'delayed', (select count(*) from spillway.jobs where demand = demand_id and state = 'delayed'))
  from (select tenant, count(*), tenant in (select unnest(restricted_tenants)) as is_restricted,
      row_number() over (order by count(*) desc) as rank
    from spillway.jobs where demand = demand_id and state = 'ready' group by tenant) counted);
end $$;
create or replace function spillway.count_of_tenant(demand_id int, name text, wanted spillway.state)
returns bigint language plpgsql stable as $$
begin
  if name <> '' then
    return (select count(*) from spillway.jobs
      where demand = demand_id and tenant = name and state = wanted and octet_length(tenant) > 0);
  elsif wanted = 'ready' then
    return (select count(*) from spillway.jobs where demand = demand_id and state = 'ready' and tenant = '');
  elsif wanted = 'delayed' then
    return (select count(*) from spillway.jobs where demand = demand_id and state = 'delayed' and tenant = '');
  end if;
  return (select count(*) from spillway.jobs
    where demand = demand_id and state = wanted and state not in ('ready', 'delayed') and tenant = '');
end $$;
create or replace function spillway.count_tenants(demand_id int, tenants text[]) returns jsonb
language plpgsql stable as $$
begin
  return to_jsonb(array(select jsonb_build_object(
    'ready', (select sum(spillway.count_of_tenant(demand_id, name, s))
      from unnest('{unmerged, ready, blocked}'::spillway.state[]) s),
    'running', spillway.count_of_tenant(demand_id, name, 'running'),
    'delayed', spillway.count_of_tenant(demand_id, name, 'delayed'),
    'dead', spillway.count_of_tenant(demand_id, name, 'dead'),
    'oldestReadySeconds', (select greatest(0, spillway.in_ms(clock_timestamp() - min(ready_at)) / 1000)
      from generate_series(0, 9) p, lateral (select ready_at from spillway.jobs
        where demand = demand_id and state = 'ready' and priority = p and tenant = name
        order by ready_at limit 1) first))
  from unnest(tenants) name));
end $$;
create or replace function spillway.count_ended(demand_id int) returns jsonb language plpgsql as $$
begin
  return jsonb_build_object(
    'done', (select count(*) from spillway.jobs where demand = demand_id and state = 'done'),
    'dead', (select count(*) from spillway.jobs where demand = demand_id and state = 'dead'),
    'deadSchedules', (select count(*) from spillway.jobs
      where demand = demand_id and state = 'dead' and options -> 'cron' is not null and position is not null),
    'cancelled', (select count(*) from spillway.jobs where demand = demand_id and state = 'cancelled'),
    'expired', (select count(*) from spillway.jobs where demand = demand_id and state = 'expired'),
    'failures', (select coalesce(jsonb_agg(g), '[]') from (
      select state, code, pattern, count(*),
        spillway.in_ms(clock_timestamp() - max(least(recorded_at, state_at))) as "ageMs"
      from (
        select state, code, pattern, recorded_at, state_at from spillway.jobs
        where demand = demand_id and state = 'delayed' and is_retry
        union all
        select state, code, pattern, recorded_at, state_at from spillway.jobs
        where demand = demand_id and state = 'dead') failed
      where code is not null
      group by state, code, pattern order by count(*) desc limit 2000) g));
end $$;
create or replace function spillway.count_labels(demand_id int, known_kinds text[], max_kinds int,
  idle_ms float8, max_batches int) returns jsonb language plpgsql as $$
begin
  return jsonb_build_object(
    'kinds', (select coalesce(jsonb_agg(g), '[]') from (
      select case when rank <= max_kinds then kind end as name, state, sum(count) as count from (
        select kind, state, count(*), dense_rank() over (order by kind <> all (known_kinds), kind) as rank
        from spillway.jobs where demand = demand_id and kind is not null
          and state between 'ready' and 'expired' group by kind, state) ranked
      group by 1, 2 order by min(rank)) g),
    'stalledBatches', (select coalesce(jsonb_agg(g), '[]') from (
      select id, spillway.open_rows(demand_id, id, b) as open,
        spillway.in_ms(now() - moved_at) / 1000 as "idleSeconds"
      from spillway.batches b
      where demand = demand_id and not is_saved and moved_at <= now() - spillway.ms(idle_ms)
        and spillway.has_open_rows(demand_id, id)
      order by moved_at limit max_batches) g));
end $$;
create or replace function spillway.row_before(waiting_row_id bigint) returns bigint language sql
return (select case when ordering_key is not null and state < 'running'
    then nullif(spillway.first_of_key(demand, tenant, ordering_key), row_id) end
  from spillway.jobs where row_id = waiting_row_id);
create or replace function spillway.oldest_snapshot_ms() returns float8 language sql
return (select spillway.in_ms(clock_timestamp() - min(xact_start)) from pg_stat_activity
  where datname = current_database() and (backend_xmin is not null or backend_xid is not null));
create or replace function spillway.writer_roles() returns text[] language sql stable
return array(
  select distinct case grantee when 0 then 'public' else grantee::regrole::text end
  from pg_depend,
    lateral (select relowner, relacl from pg_class where oid = objid and relkind <> 'S' offset 0) t,
    lateral (select relacl
      union all select attacl from pg_attribute where attrelid = objid and not attisdropped) g (acl),
    aclexplode(acl)
  where refclassid = 'pg_namespace'::regclass and refobjid = 'spillway'::regnamespace
    and classid = 'pg_class'::regclass and grantee <> relowner
    and privilege_type in ('INSERT', 'UPDATE', 'DELETE', 'TRUNCATE', 'TRIGGER')
  order by 1 limit 100);
create or replace function spillway.audit(of_owner text) returns jsonb language plpgsql as $$
begin
  return jsonb_build_object(
    'publicRoutines', (select count(*) from pg_depend
      where refclassid = 'pg_namespace'::regclass and refobjid = 'spillway'::regnamespace
        and classid = 'pg_proc'::regclass and has_function_privilege('public', objid, 'execute')),
    'writerRoles', spillway.writer_roles(),
    'unservedDemands', (select coalesce(jsonb_agg(g), '[]') from (
      select name, jobs, spillway.in_ms(now() - since) / 1000 as "idleSeconds"
      from (select * from spillway.demands where owner = of_owner order by name) owned,
        lateral (select greatest(expires_at, spillway.from_us(queue_id * 1000)) as since
          from spillway.terms where demand = owned.id offset 0) t,
        lateral (select count(*) as jobs from (
          select from spillway.jobs where demand = owned.id and state = 'ready'
          union all
          select from spillway.jobs where demand = owned.id and state = 'delayed'
          union all
          select from unnest('{unmerged, blocked, running}'::spillway.state[]) s, lateral (
            select from spillway.jobs
            where demand = owned.id and state = s and state not in ('ready', 'delayed') offset 0) i
          limit case when since < now() - interval '15 s' then 1000 else 0 end) open) counted
      where jobs > 0 limit 10) g));
end $$;
$file$;
execute $file$
do $$
declare
  name text;
begin
  foreach name in array array['add', 'add_all', 'add_plain', 'register', 'claim', 'resign', 'start',
    'start_rows', 'load', 'load_packed', 'fetch', 'write', 'scan', 'sweep', 'count_waiting',
    'count_ended', 'count_labels', 'find', 'call_batch', 'cancel_batch', 'row_before',
    'oldest_snapshot_ms', 'key_rows', 'block', 'poll', 'audit', 'count_tenants', 'erase_keys']
  loop
    execute format('alter function spillway.%I security definer
      set search_path = pg_catalog, pg_temp set jit = off
      set enable_seqscan = off set enable_incremental_sort = off
      set enable_bitmapscan = off set enable_sort = off set enable_hashjoin = off
      set enable_mergejoin = off set plan_cache_mode = force_generic_plan', name);
  end loop;
end $$;
$file$;
  end if;
  revoke all on all routines in schema spillway from public;
  for unwanted in
    select distinct object, case grantee when 0 then 'public' else grantee::regrole::text end as role
    from (
      select 'schema spillway', nspowner, nspacl from pg_namespace
      where nspname = 'spillway' and schema_owner is null
      union all
      select 'table ' || oid::regclass, relowner, relacl from pg_class
      where relnamespace = 'spillway'::regnamespace and oid <> all (earlier_objects)
      union all
      select 'routine ' || oid::regprocedure, proowner, proacl from pg_proc
      where pronamespace = 'spillway'::regnamespace and oid <> all (earlier_objects)
    ) created (object, owner, acl), aclexplode(acl)
    where grantee <> owner order by role
  loop
    execute format('revoke all on %s from %s', unwanted.object, unwanted.role);
    revoked_from := array_remove(revoked_from, unwanted.role) || unwanted.role;
  end loop;
  if revoked_from is not null then
    raise warning 'The default privileges of these roles were revoked in the schema spillway: %.',
      array_to_string(revoked_from, ', ')
      using hint = 'Use --application-role and --sidecar-role, and pg_read_all_data for backups.';
  end if;
  foreach it in array grants loop execute it; end loop;
exception when lock_not_available then
  raise lock_not_available using
    message = 'Another transaction has used the schema spillway for 2 s, so nothing was changed.',
    hint = 'Run this SQL again. If that does not help, find the transaction in pg_stat_activity.';
end;
perform set_config('role', former_role, true);
perform set_config('lock_timeout', former_lock_timeout, true);
perform set_config('search_path', former_search_path, true);
end
$spillway$;
