-- What wrk sends for `scripts/bench job`. Arguments: a seed, the topic, and how much of the job:
-- 0 bare, 1 with a key and two attributes, 2 also with an Idempotency-Key, 3 also with ten types.
dofile(os.getenv("TOOLS") .. "/figures.lua")

local random, topic, extras, filler = math.random

function init(arguments)
    math.randomseed(tonumber(arguments[1]))
    topic, extras = arguments[2], tonumber(arguments[3])
    filler = string.rep("x", 1024 - #'{"id":"","x":""}' - 35)
    wrk.method = "POST"
    wrk.headers["content-type"] = "application/json"
end

function payload(id)
    return string.format('{"id":"%s","x":"%s"}', id, filler)
end

function request()
    local most = 2 ^ 31 - 1
    local id = string.format("%08x-%08x-%08x-%08x", random(most), random(most), random(most), random(most))
    local fields = '"attributes":{}'
    if extras >= 1 then
        local kind = extras >= 3 and "e" .. random(0, 9) or "paid"
        fields = string.format('"key":"c%d","attributes":{"type":"%s","order":"%s"}', random(1e6), kind, id)
    end
    wrk.headers["idempotency-key"] = extras >= 2 and id or nil
    local body = string.format('{"topic":"%s",%s,"payload":%s}', topic, fields, payload(id))
    return wrk.format(nil, nil, nil, body)
end
