require("./cases.cjs")({
  test,
  expect,
  timers: jest,
  rutile: require("rutile"),
  client: require("rutile/client"),
  level: require("rutile/level"),
  keyv: require("rutile/keyv"),
  testing: require("rutile/testing"),
});
