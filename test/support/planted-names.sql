-- Hides every function, operator, type and relation of pg_catalog behind one that fails, and puts
-- those first in the database's search_path. So a statement fails if it looks up any name there.
create schema planted;
grant usage on schema planted to public;

do $$
declare
  statement text;
begin
  for statement in
    -- Only a function in C can take every type, and this one always raises an error.
    select format('create function planted.%I(%s) returns %s language internal as ''shell_in''',
      proname, pg_get_function_arguments(oid), pg_get_function_result(oid))
    from pg_proc where pronamespace = 'pg_catalog'::regnamespace
      -- Ordered-set aggregates and the support functions of types are left out.
      and pg_get_function_arguments(oid) !~ 'ORDER BY'
      and not (proargtypes::oid[] || prorettype) && '{internal, cstring}'::regtype[]::oid[]
    union all
    select format('create operator planted.%s (function = planted.%I, %s rightarg = %s)',
      oprname, proname, 'leftarg = ' || nullif(oprleft, 0)::regtype || ',', oprright::regtype)
    from pg_operator join pg_proc p on p.oid = oprcode
    where oprnamespace = 'pg_catalog'::regnamespace
    union all
    -- A composite type also hides the relation of its name.
    select format('create type planted.%I as ()', typname)
    from pg_type where typnamespace = 'pg_catalog'::regnamespace and typname !~ '^_'
  loop
    execute statement;
  end loop;
  execute format('alter database %I set search_path = planted, pg_catalog', current_database());
end $$;
