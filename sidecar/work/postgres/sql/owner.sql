
-- The owner of the schema can run code as any role that uses it. The owner of a database could
-- become the schema's owner by creating the schema first, or with `alter database set role`.
do $$
declare
  owner name := coalesce(
    (select pg_get_userbyid(nspowner) from pg_namespace where nspname = 'spillway'), current_user);
begin
  if owner <> current_setting('spillway.owner') and not pg_has_role(owner, session_user, 'member') then
    raise 'The role % owns the schema spillway or would own it, so it could run code as %.',
      owner, session_user
      using errcode = 'SW002', hint = 'If you trust that role, name it with --owner. Otherwise '
        'drop its schema, and reset the setting "role" of this database.';
  end if;
end $$;

