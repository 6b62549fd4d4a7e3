-- A row as a primary reads it. Its durations count from `age_ms` ago. A volatile function such as
-- clock_timestamp() would keep the planner from using the order of an index through this view.
create or replace view spillway.loaded as select
  row_id, demand, secret, state, priority, tenant, ordering_key, position, ready_at, state_at,
  true as has_job,
  -- The job of such a row is read by `key_rows`, together with the others of its unique key.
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
  sequence, contract_tag, idempotency_key, kind, batch, options, request, record, recorded_at,
  coalesce(level, 10) as top_level, -- as in the index `by_top_lane`
  case when priority < 9 then priority else coalesce(level, 10) end as level
from spillway.jobs;
