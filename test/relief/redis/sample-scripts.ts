/** Scripts whose replies are compared with those of Redis. They run in order, on one key. */
export const sampleScripts: readonly string[] = String.raw`
return
return {1, 2.9, -2.9, true, false, "a", {{}}, nil, 5}
return {2^53, 2^63, 0/0, 1/0}
return {tostring(10 / 2), 2^53 .. "", 1e15 .. "", 0.1 + 0.2 .. "", ARGV[2] + 1 .. "", 7 % -3}
return {string.format("%d %5.2f %q", 3.7, 1 / 3, "a"), tonumber("0x10"), table.getn(ARGV), _VERSION}
return {("%d%% %s %+16i|%-5d|%x"):format(1.7e12, "a", -2^53 / 7e3, -3, 255), tonumber("ff", 16)}
return {ARGV[1], #ARGV[1], ARGV[1]:byte(2), KEYS[1], unpack(ARGV)}
return {redis.status_reply("FINE"), redis.error_reply("MY error"), redis.error_reply("-one")}
return {err = "OWN line\r\n+OK"}
return {redis.sha1hex(ARGV[1]), function() end, cjson.null}
return redis.call("GET", KEYS[1]) == false
return redis.call("SET", KEYS[1], ARGV[1]).ok
return {redis.call("GET", KEYS[1]), redis.call("TTL", KEYS[1]), redis.call("TYPE", KEYS[1])}
return redis.call("INCR", KEYS[1])
return {pcall(redis.call, "HGET", KEYS[1], "a")}
return redis.pcall("INCR", KEYS[1]).err
return redis.pcall("SET", KEYS[1], {})
redis.call("SET", KEYS[1], 10 / 2, "EX", 1e4) error("late")
return {redis.call("GET", KEYS[1]), redis.call("TTL", KEYS[1]) > 9000, redis.call("PERSIST", KEYS[1])}
redis.call("DEL", KEYS[1]) redis.call("HSET", KEYS[1], "a", 1.5) return redis.call("HGETALL", KEYS[1])
return {redis.call("HINCRBY", KEYS[1], "b", -2), redis.call("HMGET", KEYS[1], "a", "z", "b")}
error({err = "OWN failure"})
return missing
leaked = 1
return 1 +
return nil + 1
return {select("#", pcall(function() end)), pcall(error, "x")}
return cjson.encode({1, "a/\"\n\127\1", true, cjson.null, {}, {a = {b = 1}, c = 2, d = 3}, ARGV[1]})
return cjson.encode({1 / 3, 1e14, 1e14 - 1, 1e-5, 0.0001, -2^53, 1e100, {[1] = 1, [3] = 3}, {[0] = 1}})
return {pcall(cjson.encode, 0 / 0) or 0, pcall(cjson.encode, {[99] = 1}) or 0, pcall(cjson.decode, "{") or 0}
return cjson.decode([=[["\u00e4\ud83d\ude00\\u0041\u0022\u0000", 1e3, null, false, [2]]]=])
return cjson.encode(cjson.decode('{"user":"\195\164","err":"x","n":null,"list":[1.5]}'))
return cjson.decode("null") == cjson.null
return {pcall(cjson.encode, {print = type}) or 0, pcall(cjson.decode, "[nothing]") or 0}
return {{double = 1.5}, {double = -1 / 0}, {double = "1"}, {map = {a = {set = {b = 1}}}}, {a = 1}}
return {redis.status_reply(), redis.error_reply(5), redis.sha1hex(5), pcall(redis.sha1hex)}
error()
error(true)
return {#redis.call("TIME"), type(redis.call("time")[2]), redis.call("TIME")[1] + 0 > 1.7e9}
return {bit.band(255, "60", 2^32 + 15), bit.bor(1, 2, 2^31), bit.bxor(-1, 5), bit.bnot(1, "x"), bit.bswap(258)}
return {bit.lshift(1, 35), bit.rshift(-1, 0), bit.rshift(-1, 4), bit.arshift(-256, 4), bit.rol(-2, 33), bit.ror(3, 1)}
return {bit.tobit(2.5), bit.tobit(-3.5), bit.tobit(2^60), bit.tohex(255), bit.tohex(-1, -20), bit.tohex(4660, 2), bit.tohex(1, 0)}
return {bit.band()}
return {bit.lshift(1, {})}
math.randomseed(1798720000123) return {math.random(1e6), math.random(-5, 5), math.random() .. ""}
math.randomseed(-7.5) local sum = 0 for at = 1, 999 do sum = sum + math.random(2^31 - 1) end return sum
return {math.random(0)}
`
  .trim()
  .split("\n");
