framework:
  session:
    handler_id: "%env(SPILLWAY_REDIS_URL)%"
    storage_factory_id: session.storage.factory.native
  secret: invented
  router: { utf8: true }
