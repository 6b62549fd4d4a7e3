
do $$
declare
  name text;
begin
  -- These run as their owner, so no other role needs a right on the tables.
  foreach name in array array['add', 'add_all', 'register', 'claim', 'resign', 'start',
    'start_rows', 'load', 'fetch', 'write', 'survey', 'sweep', 'count_waiting', 'count_ended',
    'count_labels', 'find', 'call_batch', 'cancel_batch', 'row_before', 'oldest_snapshot_ms',
    'key_rows']
  loop
    execute format('alter function spillway.%I security definer
      set search_path = pg_catalog, pg_temp set jit = off', name);
  end loop;
  -- The statistics of a queue are always stale, so the planner is left only the intended plans.
  foreach name in array array['add', 'add_all', 'start_rows', 'load', 'fetch', 'write', 'survey',
    'sweep', 'count_labels', 'find', 'call_batch', 'cancel_batch', 'row_before', 'key_rows',
    'register']
  loop
    execute format('alter function spillway.%I set enable_seqscan = off
      set enable_bitmapscan = off set enable_sort = off set enable_hashjoin = off
      set enable_mergejoin = off set plan_cache_mode = force_generic_plan', name);
  end loop;
end $$;

revoke all on all functions in schema spillway from public;
