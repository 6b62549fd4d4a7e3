-- Brings the schema from the version that it has to the present. schema.ts explains it.
declare
  installed int := 0;
  grants pg_catalog.text[];
  it pg_catalog.text;
begin
  if schema_owner is null then
    create schema spillway;
  elsif schema_owner <> current_user then
    -- A new routine must not run with the rights of an administrator who only migrates.
    perform set_config('role', schema_owner, true);
  end if;
  if to_regprocedure('spillway.schema_version()') is not null then
    installed := (spillway.schema_version()).version;
  elsif exists (select from pg_depend where refclassid = 'pg_namespace'::regclass
    and refobjid = 'spillway'::regnamespace and deptype = 'n')
  then
    raise 'The schema spillway has no version, so it is from before the first release.'
      using errcode = 'SW004', hint = 'Let its jobs finish, run "drop schema spillway cascade", '
        'and then run this SQL again.';
  end if;
  -- Autovacuum gives its lock up after a second.
  set local lock_timeout = '2s';
  -- A routine that is new, or has new arguments, gets the grants that its roles have today.
  grants := array(select format('grant execute on %s to %s',
      case proname when 'add' then 'function spillway.add' else 'all routines in schema spillway' end,
      grantee::regrole)
    from pg_proc, aclexplode(proacl)
    where pronamespace = 'spillway'::regnamespace and proname in ('add', 'claim')
      and grantee not in (0, proowner));

  if installed > 0 and installed < :version then
    -- `if not exists` would take such an index for a whole one.
    for it in select indexrelid::regclass from pg_index join pg_class on oid = indexrelid
      where relnamespace = 'spillway'::regnamespace and not indisvalid
    loop
      raise 'The index % is still being built, or its build has failed.', it
        using hint = 'Wait for the build, or drop the index. Then run this SQL again.';
    end loop;
    -- Every add reads `demands` first, so none can be half done, or be a part of a deadlock.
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
  :migrations
  -- The SQL of an older release leaves a newer schema as it is.
  if installed <= :version then
    :routines
  end if;
  foreach it in array grants loop execute it; end loop;
  revoke all on all routines in schema spillway from public;
exception when lock_not_available then
  raise lock_not_available using
    message = 'Another transaction has used the schema spillway for 2 s, so nothing was changed.',
    hint = 'Run this SQL again. If that does not help, find the transaction in pg_stat_activity.';
end;
