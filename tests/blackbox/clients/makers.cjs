// Receivers made of the senders' own libraries: makers.cjs PORT SECRET. NODE_PATH names them.
const http = require('node:http')
const { buffer } = require('node:stream/consumers')
const { Webhooks, createNodeMiddleware } = require('@octokit/webhooks')
const { HTTPReceiver } = require('@slack/bolt')
const Stripe = require('stripe')
const { Webhook } = require('svix')

const [port, secret] = process.argv.slice(2)

const checking = (check) => async (request, response) => {
    try {
        check(await buffer(request), request.headers)
        response.end()
    } catch (error) {
        response.writeHead(400).end(error.message)
    }
}

// Bolt's App would call Slack. Its receiver is the part that checks requests.
const slack = new HTTPReceiver({ signingSecret: secret, endpoints: '/slack' })
slack.init({ processEvent: (event) => event.ack() })
const svix = checking((body, headers) => new Webhook(secret).verify(body, headers))
const receivers = {
    '/github': createNodeMiddleware(new Webhooks({ secret }), { path: '/github' }),
    '/slack': slack.requestListener,
    '/standard': svix,
    '/svix': svix,
    '/stripe': checking((body, headers) => Stripe.webhooks.constructEvent(body, headers['stripe-signature'], secret)),
}
http.createServer((request, response) => receivers[request.url](request, response))
    .listen(port, '127.0.0.1', () => console.log('ready'))
