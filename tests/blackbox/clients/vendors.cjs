// Receivers made of the senders' own libraries: POST /NAME gets 200 if that library accepts it.
//     node vendors.cjs PORT SECRET SIGNED_URL
const [port, secret, url] = process.argv.slice(2)
console.log = console.debug = console.info = () => {}

// All are loaded first, because Paddle allows a webhook only five seconds.
require('@shopify/shopify-api/adapters/web-api')
const clerk = require('@clerk/backend/webhooks')
const { Signature } = require('@hubspot/api-client/lib/src/utils/signature')
const { LinearWebhookClient } = require('@linear/sdk/webhooks')
const { Mux } = require('@mux/mux-node')
const notion = require('@notionhq/client')
const github = require(`${process.env.NODE_PATH}/@octokit/webhooks-methods/dist-node/index.js`) // Exported only to import.
const { Paddle } = require('@paddle/paddle-node-sdk')
const { shopifyApi } = require('@shopify/shopify-api')
const { isValidSlackRequest } = require('@slack/bolt/dist/receivers/verify-request')
const { WorkOS } = require('@workos-inc/node')
const { AwsLambdaReceiver } = require('@zoom/rivet/users')
const razorpay = require('razorpay')
const { Resend } = require('resend')
const { WebhooksHelper } = require('square')
const { Webhook } = require('standardwebhooks')
const stripe = require('stripe')

const shopify = shopifyApi({
    apiKey: 'key',
    apiSecretKey: secret,
    hostName: 'receiver.example',
    apiVersion: '2025-01',
    isEmbeddedApp: false,
})
const asRequest = (body, headers) => new Request('http://receiver.example/', { method: 'POST', headers, body })
const zoom = (body, headers) => new AwsLambdaReceiver({ webhooksSecretToken: secret }).start()({ headers, body }, {})

// Each refuses by returning false, or by throwing.
const judges = {
    clerk: async (body, headers) => !!(await clerk.verifyWebhook(asRequest(body, headers), { signingSecret: secret })),
    github: (body, headers) => github.verify(secret, body, headers['x-hub-signature-256']),
    hubspot: (body, headers) =>
        Signature.isValid({
            signatureVersion: 'v3',
            signature: headers['x-hubspot-signature-v3'],
            timestamp: Number(headers['x-hubspot-request-timestamp']),
            clientSecret: secret,
            requestBody: body,
            url,
        }),
    linear: async (body, headers) => (await new LinearWebhookClient(secret).createHandler()(asRequest(body, headers))).ok,
    mux: async (body, headers) => {
        await new Mux({ tokenId: 'id', tokenSecret: 'key' }).webhooks.verifySignature(body, headers, secret)
        return true
    },
    notion: (body, headers) =>
        notion.verifyWebhookSignature({ body, signature: headers['x-notion-signature'], verificationToken: secret }),
    paddle: (body, headers) => new Paddle('key').webhooks.isSignatureValid(body, secret, headers['paddle-signature']),
    razorpay: (body, headers) => razorpay.validateWebhookSignature(body, headers['x-razorpay-signature'], secret),
    resend: (body, headers) =>
        !!new Resend('key').webhooks.verify({
            payload: body,
            webhookSecret: secret,
            headers: { id: headers['svix-id'], timestamp: headers['svix-timestamp'], signature: headers['svix-signature'] },
        }),
    shopify: async (body, headers) =>
        (await shopify.webhooks.validate({ rawBody: body, rawRequest: asRequest(body, headers) })).valid,
    slack: (body, headers) =>
        isValidSlackRequest({
            signingSecret: secret,
            body,
            headers: { ...headers, 'x-slack-request-timestamp': Number(headers['x-slack-request-timestamp']) },
        }),
    square: (body, headers) =>
        WebhooksHelper.verifySignature({
            requestBody: body,
            signatureHeader: headers['x-square-hmacsha256-signature'],
            signatureKey: secret,
            notificationUrl: url,
        }),
    standard: (body, headers) => !!new Webhook(secret).verify(body, headers),
    stripe: (body, headers) => !!stripe.webhooks.constructEvent(body, headers['stripe-signature'], secret),
    workos: (body, headers) =>
        new WorkOS('key').webhooks.verifyHeader({ payload: JSON.parse(body), sigHeader: headers['workos-signature'], secret }),
    zoom: async (body, headers) => (await zoom(body, headers)).statusCode === 200,
    zoomAnswer: async (body, headers) => (await zoom(body, headers)).body,
}

require('node:http')
    .createServer(async (request, response) => {
        try {
            const body = await require('node:stream/consumers').text(request)
            const verdict = await judges[request.url.slice(1)](body, request.headers)
            response.writeHead(verdict ? 200 : 401).end(String(verdict))
        } catch (error) {
            response.writeHead(401).end(String(error))
        }
    })
    .listen(Number(port), '127.0.0.1', () => process.stdout.write('ready\n'))
