-- Two runs take turns. The lock is below those of spillway.keys_lock.
begin
  set local lock_timeout = '1min';
  perform pg_advisory_xact_lock(x'5370696bffffffff'::bigint);
exception when lock_not_available then
  raise lock_not_available using
    message = 'Another run of this SQL has not ended within a minute, so nothing was changed.',
    hint = 'Run it again later. The other one holds an advisory lock, which pg_locks shows.';
end;

-- The owner of the schema can run code as any role that uses it. The owner of a database could
-- become the schema's owner by creating the schema first, or with `alter database set role`. It could
-- also create it after this read, so only `schema_owner` says from here on whether there is one.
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
