
create function spillway.new_secret() returns bytea language sql
return substr(sha256(uuid_send(gen_random_uuid())), 1, 8);

-- The base64url of a spillway.work.v1.Ticket. Its issuer is "pg", and its sequence 2^42 + id, which
-- always takes seven bytes.
create function spillway.ticket(demand text, id bigint, secret bytea) returns text
language sql stable
return translate(encode(
  set_byte('\x2a00', 1, length(demand)) || convert_to(demand, 'UTF8') || '\x0a0270671001'::bytea ||
  int8send(x'1880808080808001'::bigint |
    ((id & 127) << 48) | ((id >> 7 & 127) << 40) | ((id >> 14 & 127) << 32) |
    ((id >> 21 & 127) << 24) | ((id >> 28 & 127) << 16) | ((id >> 35 & 127) << 8)) ||
  '\x21'::bytea || secret, 'base64'), E'+/=\n', '-_');

-- Inserts an item, unless its receipt or its idempotency key has one. The caller has set the times.
-- Returns the row that stands for the add, or null if its key was used for another request.
create function spillway.insert_item(item spillway.items) returns spillway.items
language plpgsql as $$
declare
  earlier spillway.items;
begin
  item.id := nextval('spillway.ids');
  item.position := case when num_nonnulls(item.ordering_key, item.unique_key) > 0 then item.id end;
  item.secret := spillway.new_secret();
  item.state := case when item.ready_at > item.recorded_at then 'delayed' else 'ready' end;
  item.state_at := case when item.state = 'delayed' then item.ready_at end;
  if item.unique_key is not null then
    item.state := 'unmerged';
    item.state_at := item.recorded_at;
  end if;
  if num_nonnulls(item.receipt, item.idempotency_key, item.unique_key) > 0 then
    item.added_at := item.recorded_at;
  end if;
  -- The row that was in the way may have been deleted since.
  for attempt in 1 .. 5 loop
    insert into spillway.items values (item.*) on conflict do nothing;
    if found then return item; end if;
    select * into earlier from spillway.items where demand = item.demand and receipt = item.receipt;
    if found then return earlier; end if;
    select * into earlier from spillway.items
      where demand = item.demand and idempotency_key = item.idempotency_key
        and coalesce(kind, '') = coalesce(item.kind, '');
    if found then
      -- JSON and a sidecar's bytes have different digests.
      return case when earlier.digest = item.digest
        or (earlier.contract_tag is null) <> (item.contract_tag is null) then earlier end;
    end if;
  end loop;
  raise 'the id % is in use. Set the sequence spillway.ids above the ids of spillway.items', item.id;
end $$;

create function spillway.refuse(code text, detail text) returns void language plpgsql as $$
begin
  raise invalid_parameter_value using message = code || ': ' || detail;
end $$;

create function spillway.check_key(name text, key text) returns void language plpgsql as $$
begin
  if length(key) not between 1 and 256 then
    perform spillway.refuse('INVALID_ARGUMENT',
      format('%s has %s characters. It must have 1 to 256.', name, length(key)));
  elsif key ~ '[\x01-\x1f\x7f]' then
    perform spillway.refuse('INVALID_ARGUMENT', name || ' has a control character. Remove it.');
  end if;
end $$;

-- Adds an item to a Demand, as a part of the caller's transaction, and returns its ticket.
-- A refusal has the SQLSTATE 22023, and a message that begins with its code.
create function spillway.add(
  demand text,
  request jsonb,
  priority int default null,
  run_at timestamptz default null,
  deadline_at timestamptz default null,
  fairness_key text default null,
  ordering_key text default null,
  idempotency_key text default null,
  traceparent text default null,
  kind text default null,
  max_attempts int default null,
  unique_key text default null,
  if_exists text default null,
  delay interval default null
) returns text language plpgsql as $$
declare
  target spillway.demands;
  item spillway.items;
begin
  select * into target from spillway.demands d where d.name = add.demand;
  item.recorded_at := clock_timestamp();
  item.ready_at := greatest(item.recorded_at, run_at, item.recorded_at + delay);
  item.request := convert_to(request::text, 'UTF8');
  if target.id is null then
    perform spillway.refuse('UNKNOWN_DEMAND', format('No sidecar has registered the Demand %L in '
      'this database. Check its name, and that a pod of it runs with durability Postgres. '
      'Without a sidecar, run `spillway postgres schema --from 1 --demand NAME | psql`.', demand));
  elsif request is null then
    perform spillway.refuse('INVALID_PAYLOAD', 'The request is null. Pass JSON, such as ''{}''.');
  elsif octet_length(item.request) > 16646144 then
    perform spillway.refuse('PAYLOAD_TOO_LARGE', format('The request has %s bytes, but at most '
      '16646144 are allowed. Send less.', octet_length(item.request)));
  elsif priority not between 0 and 9 then
    perform spillway.refuse('INVALID_ARGUMENT',
      format('priority is %s. It must be a whole number from 0 to 9.', priority));
  elsif kind collate "C" !~ '^[-A-Za-z0-9_.:/]{1,64}$' then
    perform spillway.refuse('INVALID_ARGUMENT', format(
      'kind is %s. Use 1 to 64 characters: letters, digits and _-.:/', to_json(left(kind, 80))));
  elsif max_attempts not between 1 and 100 then
    perform spillway.refuse('INVALID_ARGUMENT',
      format('max_attempts is %s. It must be a whole number from 1 to 100.', max_attempts));
  elsif run_at not between 'epoch' and item.recorded_at + interval '366 days' then
    perform spillway.refuse('INVALID_ARGUMENT',
      format('run_at is %s. It must be after 1970, and at most 366 days from now.', run_at));
  elsif delay not between '0' and '366 days' then
    perform spillway.refuse('INVALID_ARGUMENT',
      format('delay is %s. It must be from 0 to 366 days.', delay));
  elsif num_nonnulls(run_at, delay) = 2 then
    perform spillway.refuse('INVALID_ARGUMENT',
      'An item cannot have both run_at and delay. Leave one out.');
  elsif if_exists not in ('replace', 'keep') then
    perform spillway.refuse('INVALID_ARGUMENT',
      format('if_exists is %s. It must be replace or keep.', to_json(left(if_exists, 80))));
  elsif if_exists is not null and unique_key is null then
    perform spillway.refuse('INVALID_ARGUMENT',
      'if_exists needs a unique_key, by which the existing item is found.');
  elsif num_nonnulls(unique_key, ordering_key) = 2 then
    perform spillway.refuse('INVALID_ARGUMENT', 'An item cannot have both unique_key and '
      'ordering_key. Leave out ordering_key: items of one unique key run one at a time too.');
  elsif deadline_at <= item.ready_at or deadline_at > item.ready_at + interval '168 hours' then
    perform spillway.refuse('INVALID_ARGUMENT', format('deadline_at is %s. It must be after %s, '
      'when the item can start, and by at most 7 days.', deadline_at, item.ready_at));
  end if;
  perform spillway.check_key(k.name, k.key) from (values
    ('fairness_key', fairness_key), ('ordering_key', ordering_key), ('unique_key', unique_key),
    ('idempotency_key', idempotency_key)) k (name, key)
  where k.key is not null;
  item.demand := target.id;
  item.priority := coalesce(priority, 4);
  item.run_at := run_at;
  item.deadline_at := coalesce(deadline_at, item.ready_at + target.default_deadline);
  item.fairness_key := coalesce(fairness_key, '');
  item.ordering_key := ordering_key;
  item.idempotency_key := idempotency_key;
  item.unique_key := unique_key;
  item.keeps_existing := if_exists = 'keep';
  item.kind := kind;
  -- Tracing never fails an add. The sidecar of the worker checks the rest of the format.
  if traceparent collate "C" !~ '^[!-~]{1,128}$' then traceparent := null; end if;
  item.options := nullif(jsonb_strip_nulls(
    jsonb_build_object('traceparent', traceparent, 'maxAttempts', max_attempts)), '{}');
  if idempotency_key is not null then item.digest := encode(sha256(item.request), 'base64'); end if;
  item := spillway.insert_item(item);
  if item.id is null then
    perform spillway.refuse('IDEMPOTENCY_CONFLICT',
      'The idempotency key was already used for another request. Use a new key for new work.');
  end if;
  return spillway.ticket(demand, item.id, item.secret);
end $$;

-- Inserts the adds of a sidecar, in order, and returns one row for each. `state` is that of its item,
-- `conflict`, or `busy`. An open transaction may hold the key of an add. That fails the whole call,
-- unless it `is_careful`, which needs a subtransaction for each add.
create function spillway.add_all(d int, adds jsonb, requests bytea, is_careful boolean,
  batch text default null)
returns table (id bigint, secret bytea, state text) language plpgsql as $$
declare
  default_deadline interval;
  given record;
  item spillway.items;
  has_repeat boolean := false;
begin
  select t.default_deadline into strict default_deadline from spillway.demands t where t.id = d;
  perform spillway.commit_durably();
  perform set_config('lock_timeout', case when is_careful then '5ms' else '1s' end, true);
  for given in select * from jsonb_to_recordset(adds) as a (
    start int, length int, "contractTag" int, receipt text, digest text, options jsonb
  ), jsonb_to_record(a.options) as o (
    priority int, "delayMs" float8, "runAtEpochMs" float8, "deadlineMs" float8, "fairnessKey" text,
    "orderingKey" text, "idempotencyKey" text, kind text, "uniqueKey" text, "keepExisting" boolean)
  loop
    item := null;
    item.demand := d;
    item.recorded_at := clock_timestamp();
    item.run_at := to_timestamp(given."runAtEpochMs" / 1000);
    item.ready_at := greatest(item.run_at, item.recorded_at + spillway.ms(coalesce(given."delayMs", 0)));
    item.deadline_at :=
      coalesce(item.recorded_at + spillway.ms(given."deadlineMs"), item.ready_at + default_deadline);
    item.contract_tag := given."contractTag";
    item.priority := coalesce(given.priority, 4);
    item.fairness_key := coalesce(given."fairnessKey", '');
    item.ordering_key := given."orderingKey";
    item.idempotency_key := given."idempotencyKey";
    item.unique_key := given."uniqueKey";
    item.keeps_existing := given."keepExisting";
    item.digest := given.digest;
    item.receipt := given.receipt;
    item.kind := given.kind;
    item.options := nullif(given.options - array['priority', 'delayMs', 'runAtEpochMs', 'deadlineMs',
      'fairnessKey', 'orderingKey', 'idempotencyKey', 'kind', 'uniqueKey', 'keepExisting'], '{}');
    item.batch := batch;
    item.request := substr(requests, given.start, given.length);
    state := null;
    if is_careful then
      begin
        item := spillway.insert_item(item);
      exception when lock_not_available or deadlock_detected then
        state := 'busy';
      end;
    else
      item := spillway.insert_item(item);
    end if;
    id := item.id;
    secret := item.secret;
    if item.state = 'unmerged' and item.ready_at > item.recorded_at then item.state := 'delayed'; end if;
    state := coalesce(state, item.state::text, 'conflict');
    has_repeat := has_repeat or item.recorded_at < statement_timestamp();
    return next;
  end loop;
  -- The first try may have been cancelled while it waited for a replica. A lock makes this one wait.
  if has_repeat then perform from spillway.demands t where t.id = d for key share; end if;
end $$;
