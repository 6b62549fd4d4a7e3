
-- The statistics of a queue are always stale. If they say that an SQL table is empty, all plans
-- seem to cost the same. So the settings below and these rules leave each statement only one plan,
-- and test/integration/postgres/plans.test.ts measures them all.
--
-- * A statement implies the condition of only one partial index, or asks for an order that only one
--   has. `state::text` tests a state without implying anything.
-- * A join is written `row_id = any (array[other])`. With `row_id = other`, the planner may
--   walk the whole primary key, and compare each row with each row id.
-- * Several states are looked up one by one, in a lateral subquery that `offset 0` keeps apart.
--   With `state = any (...)`, the planner may read the rows of all states.
do $$
declare
  name text;
begin
  -- These run as their owner, so no other role needs a right on the tables.
  foreach name in array array['add', 'add_all', 'add_plain', 'register', 'claim', 'resign', 'start',
    'start_rows', 'load', 'load_packed', 'fetch', 'write', 'scan', 'sweep', 'count_waiting',
    'count_ended', 'count_labels', 'find', 'call_batch', 'cancel_batch', 'row_before',
    'oldest_snapshot_ms', 'key_rows', 'block', 'poll', 'audit', 'count_tenants', 'erase_keys',
    'set_tombstone', 'finish_tombstone', 'has_all_children', 'tenant_of_batch', 'records_of']
  loop
    execute format('alter function spillway.%I security definer
      set search_path = pg_catalog, pg_temp set jit = off
      set enable_seqscan = off set enable_incremental_sort = off
      set enable_bitmapscan = off set enable_sort = off set enable_hashjoin = off
      set enable_mergejoin = off set plan_cache_mode = force_generic_plan', name);
  end loop;
  -- These return times in JSON. Those that return rows call `fix_output`.
  foreach name in array array['claim', 'start', 'scan', 'count_ended', 'count_labels', 'audit', 'count_tenants']
  loop
    execute format('alter function spillway.%I set extra_float_digits = 1', name);
  end loop;
end $$;
