-- What wrk sends for `scripts/bench job`. Arguments: a seed, the topic, and how much of the job:
-- 0 bare, 1 with a key and two attributes, 2 also with an Idempotency-Key, 3 also with ten types.
dofile(os.getenv("TOOLS") .. "/figures.lua")

-- A payment from events.py. With its id it has 1,024 bytes.
local CHARGE = table.concat({
    '{"id":"%s","object":"event","api_version":"2025-03-31","created":1790045773,',
    '"livemode":true,"type":"charge.succeeded","request":{"id":"req_GxW91ZctjDJ2Li",',
    '"idempotency_key":"ea11cefde19cc42fa6cba5efe0b03d4f"},',
    '"data":{"id":"ch_tuVBbpNyqsNfxpJeBcf9ZgUN","amount":25103,"amount_captured":25103,',
    '"amount_refunded":0,"currency":"eur","customer":"cus_PVRJzDnW1s1olL",',
    '"description":"ticekeci wobofali tokefepi coparigo fubefiwa",',
    '"billing_details":{"name":"Nupitave Lerohavu","line1":"Bonukoho Street 99","line2":null,',
    '"city":"Sumofo","postal_code":"24633","country":"FR","phone":"+62739482106"},',
    '"receipt_email":"kineradi@example.com","disputed":false,"failure_code":null,',
    '"failure_message":null,"outcome":{"network_status":"approved_by_network",',
    '"risk_level":"normal","risk_score":12,"type":"authorized"},',
    '"payment_intent":"pi_8fXGQvRxQOQqvYqTKAMS40Ln","card":{"brand":"mastercard",',
    '"exp_month":10,"exp_year":2031,"fingerprint":"1cGsaXLfXAvYB4Za","last4":"5278",',
    '"cvc_check":"pass"},"status":"succeeded"}}',
})

local random, topic, extras = math.random

function init(arguments)
    math.randomseed(tonumber(arguments[1]))
    topic, extras = arguments[2], tonumber(arguments[3])
    wrk.method = "POST"
    wrk.headers["content-type"] = "application/json"
end

function payload(id)
    return string.format(CHARGE, id)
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
