-- Version 1 was never released, so this migration need not serve its sidecars, and may rename.

alter table spillway.jobs rename column fairness_key to tenant;
alter view if exists spillway.loaded rename column fairness_key to tenant;
drop function if exists spillway.add;
