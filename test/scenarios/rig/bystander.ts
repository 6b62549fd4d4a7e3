/**
 * A Demand without a pod, whose rows no statement of another Demand may read or change. They are
 * old, due and overdue, and have the keys and the kind that scenarios use.
 */
export const addBystander = `do $$ begin
  insert into spillway.demands values (-1, 'bystander', 'default', 1, '1 ms');
  insert into spillway.terms values (-1, 1, 'test', 1, 'epoch', pg_postmaster_start_time());
  insert into spillway.jobs (row_id, position, demand, secret, state, priority, tenant,
    ordering_key, kind, batch, code, is_retry, request, ready_at, state_at, recorded_at, deadline_at)
  select nextval('spillway.row_ids'), 0, -1, '12345678', state, 4, key, nullif(key, ''), 'mail',
    'send', 'NO', true, '{"name": "bystander"}', 'epoch', 'epoch', 'epoch', 'epoch'
  from unnest(enum_range(null::spillway.state)) state, unnest(array['', 'account']) key;
  update spillway.jobs set idempotency_key = 'same', receipt = 'same', kind = null where row_id = 1;
  insert into spillway.records
    select -1, row_id, 'epoch', 'no record' from spillway.jobs where demand = -1;
  insert into spillway.batches (demand, id, moved_at, is_sealed)
    values (-1, 'send', 'epoch', false), (-1, 'saved', 'epoch', true);
end $$`;

export const bystanderRows = ["jobs", "terms", "records", "batches"]
  .map((table) => `select t::text from spillway.${table} t where demand = -1 union all `)
  .join("")
  .concat("select t::text from spillway.demands t where id = -1 order by 1");
