/* Tokens: who may do what. A token itself is shown once. */
import { signal } from '@preact/signals'
import { useState } from 'preact/hooks'
import { ask, askWhole, queryText, type Warning } from '../api/request.ts'
import type { Page, Token } from '../api/schema.ts'
import { ActionDialog } from '../parts/action-dialog.tsx'
import { Copy } from '../parts/action.tsx'
import { faultOf, Field, TextField } from '../parts/field.tsx'
import { FilterField } from '../parts/filter-field.tsx'
import { Loaded } from '../parts/loaded.tsx'
import { SecretOnce } from '../parts/secret.tsx'
import { Time } from '../parts/time.tsx'
import { now } from '../state/clock.ts'
import { useResource } from '../state/resource.ts'
import { go, here, wholeAddress } from '../state/route.ts'
import { session, signIn } from '../state/session.ts'

const limit = 100

const roles: [Token['role'], string][] = [
    ['publish', 'publish: may publish messages, nothing else'],
    ['pull', 'pull: may fetch the requests of its pull:// targets, nothing else'],
    ['monitor', 'monitor: may read the metrics, nothing else'],
    ['backup', 'backup: may download a backup, which has all messages and secrets'],
    ['subscribe', 'subscribe: a customer, who may see some topics and manage their HTTP publishers'],
    ['read', 'read: may see everything but the list of tokens and the audit log'],
    ['operate', 'operate: may also change topics and publishers, and send or discard messages'],
    ['admin', 'admin: may do everything'],
]

const lives: [number, string][] = [
    [0, 'never'],
    [1, 'in an hour'],
    [24, 'in a day'],
    [30 * 24, 'in 30 days'],
    [90 * 24, 'in 90 days'],
    [365 * 24, 'in a year'],
]

function expiryIn(hours: number): { expires_at?: string } {
    return hours === 0 ? {} : { expires_at: new Date(now.value.getTime() + hours * 3_600_000).toISOString() }
}

function hasExpired(token: Token): boolean {
    return token.expires_at != null && new Date(token.expires_at) <= now.value
}

const renewalHours = 90 * 24

/** A token that lasts longer needs no renewal yet. */
function endsSoon(token: Token): boolean {
    return token.expires_at != null && Date.parse(token.expires_at) < now.value.getTime() + 30 * 24 * 3_600_000
}

interface Made {
    name: string
    role: Token['role']
    token: string
    warnings?: Warning[]
}

/** The token to show, on whichever page one is. */
export const newToken = signal<Made | undefined>()

async function create(body: Record<string, unknown>): Promise<void> {
    const { value: made, text } = await askWhole<Made>('api/tokens', { method: 'POST', body, quiet: true })
    newToken.value = { ...made, warnings: (JSON.parse(text) as Made).warnings ?? [] }
    // The first token of all signs everybody out. If it can't sign in whoever made
    // it, they are asked for it once they have it.
    if (session.value?.needed !== true) await signIn(made.token).catch(() => undefined)
}

/** Shows a token that was made. Nothing may take its place, not even signing in:
 * without it nobody might get in again. */
export function NewToken() {
    const made = newToken.value
    if (made === undefined) return null
    const link = wholeAddress(`./#token=${made.token}`)
    return (
        <SecretOnce
            title={`The token of ${made.name}`}
            secret={made.token}
            onClose={() => {
                newToken.value = undefined
            }}
        >
            {made.warnings?.map(({ pointer, detail }) => (
                <b key={detail} role="alert">
                    The {pointer.slice(1)} {detail}.{' '}
                </b>
            ))}
            Copy the token now: it is not stored, and not shown again.
            {made.role !== 'subscribe' ? null : (
                <>
                    {' '}
                    This link signs the customer in: <code>{link}</code> <Copy text={link}>Copy the link</Copy>
                </>
            )}
        </SecretOnce>
    )
}

function New(props: { onMade: () => void; onClose: () => void }) {
    const [name, setName] = useState('')
    const [role, setRole] = useState<Token['role']>(session.value?.needed === true ? 'publish' : 'admin')
    const [topics, setTopics] = useState('')
    const [hours, setHours] = useState(0)
    const [mayCancel, setMayCancel] = useState(false)
    return (
        <ActionDialog
            title="New token"
            onClose={props.onClose}
            button="Create token"
            action={async () => {
                const names = topics.split(/[\s,]+/).filter((one) => one !== '')
                await create({
                    name,
                    role,
                    ...(names.length === 0 ? {} : { topics: names }),
                    ...(role === 'publish' && mayCancel ? { may_cancel: true } : {}),
                    ...expiryIn(hours),
                })
                props.onMade()
            }}
        >
            {(problem) => (
                <>
                    <TextField
                        label="Name"
                        hint="Name the person or program that will use the token. The name appears in the audit log."
                        fault={faultOf(problem, '/name')}
                        required
                        autofocus
                        value={name}
                        onChange={setName}
                    />
                    <fieldset>
                        <legend>Role</legend>
                        {roles.map(([value, words]) => (
                            <label key={value}>
                                <input
                                    type="radio"
                                    name="role"
                                    checked={value === role}
                                    onChange={() => {
                                        setRole(value)
                                    }}
                                />{' '}
                                {words}
                            </label>
                        ))}
                    </fieldset>
                    {role !== 'publish' ? null : (
                        <fieldset>
                            <legend>Further rights</legend>
                            <label>
                                <input type="checkbox" checked={mayCancel} onChange={() => setMayCancel(!mayCancel)} />{' '}
                                may cancel scheduled messages by their key
                            </label>
                        </fieldset>
                    )}
                    <TextField
                        label="Topics"
                        hint={`Limit the token to these topics, separated by spaces.${role === 'subscribe' ? '' : ' Leave the field empty to allow all topics.'}`}
                        fault={faultOf(problem, '/topics')}
                        value={topics}
                        onChange={setTopics}
                    />
                    <Field label="Expires" fault={faultOf(problem, '/expires_at')}>
                        <select
                            class="field"
                            value={hours}
                            onChange={(event) => {
                                setHours(Number(event.currentTarget.value))
                            }}
                        >
                            {lives.map(([value, words]) => (
                                <option key={value} value={value}>
                                    {words}
                                </option>
                            ))}
                        </select>
                    </Field>
                </>
            )}
        </ActionDialog>
    )
}

const overlaps: [number, string][] = [
    [0, 'at once: it has leaked'],
    [3600, 'in an hour'],
    [86_400, 'in a day'],
    [7 * 86_400, 'in a week'],
]

/** A renewal is a rotation with a later expiry. */
function Rotate(props: { token: Token; renews: boolean; onClose: () => void; onDone: () => void }) {
    const { name } = props.token
    const isLast = props.token.last_admin === true
    const [seconds, setSeconds] = useState(86_400)
    const needsExpiry = props.renews || hasExpired(props.token)
    const [hours, setHours] = useState(needsExpiry ? renewalHours : 0)
    const verb = props.renews ? 'Renew' : 'Rotate'
    return (
        <ActionDialog
            title={`${verb} the token “${name}”?`}
            onClose={props.onClose}
            button={verb}
            action={async () => {
                const isOwn = session.value?.name === name
                const made = await ask<Made>(`api/tokens/${encodeURIComponent(name)}/rotate`, {
                    method: 'POST',
                    body: { overlap_seconds: seconds, ...expiryIn(hours) },
                })
                newToken.value = made
                // A session ends with the secret that began it.
                if (isOwn) await signIn(made.token).catch(() => undefined)
                props.onDone()
            }}
        >
            <p>The token gets a new secret, which is shown once. The token’s name, role and topics do not change.</p>
            {props.token.overlap_ends_at == null ? null : (
                <p class="notice">
                    An old secret is still valid until <Time at={props.token.overlap_ends_at} />. A token keeps at most two old secrets.{' '}
                    <b>If it has two already, one of them stops working at once.</b>
                </p>
            )}
            {props.token.expires_at == null ? null : (
                <Field label="The token expires">
                    <select
                        class="field"
                        value={hours}
                        onChange={(event) => {
                            setHours(Number(event.currentTarget.value))
                        }}
                    >
                        {lives
                            .filter(([value]) => value !== 0 || !needsExpiry)
                            .map(([value, words]) => (
                                <option key={value} value={value}>
                                    {value === 0 ? 'as before' : words}
                                </option>
                            ))}
                    </select>
                </Field>
            )}
            <Field
                label="The old secret stops working"
                hint={isLast ? 'This is the last admin token, so it cannot stop at once. If it has leaked, first create another admin token that never expires.' : undefined}
            >
                <select
                    class="field"
                    value={seconds}
                    onChange={(event) => {
                        setSeconds(Number(event.currentTarget.value))
                    }}
                >
                    {overlaps.filter(([value]) => value > 0 || !isLast).map(([value, words]) => (
                        <option key={value} value={value}>
                            {words}
                        </option>
                    ))}
                </select>
            </Field>
        </ActionDialog>
    )
}

function Revoke(props: { token: Token; onClose: () => void; onDone: () => void }) {
    const { token } = props
    const isLast = token.last_admin === true
    return (
        <ActionDialog
            title={isLast ? `The token “${token.name}” cannot be revoked` : `Revoke the token “${token.name}”?`}
            onClose={props.onClose}
            grave
            button={isLast ? null : 'Revoke'}
            action={async () => {
                await ask(`api/tokens/${encodeURIComponent(token.name)}`, { method: 'DELETE' })
                props.onDone()
            }}
        >
            {isLast ? (
                <p>It is the last admin token that never expires, so nobody might get in without it. Create another one first.</p>
            ) : (
                <p>
                    Requests with this token are refused at once. A node that is cut off shows it only the cluster’s status.
                    {session.value?.name === token.name ? ' You are signed in with this token, so you will be signed out.' : ''}
                </p>
            )}
        </ActionDialog>
    )
}

export function Tokens() {
    const [making, setMaking] = useState(false)
    const [rotating, setRotating] = useState<Token | undefined>()
    const [revoking, setRevoking] = useState<Token | undefined>()
    const { query } = here.value
    const [q, cursor] = [query.get('q'), query.get('cursor')]
    const tokens = useResource<Page<Token>>('api/tokens', { q, cursor, limit })
    const next = tokens.data.value?.next_cursor ?? null
    const renewing = tokens.data.value?.data.find((token) => token.name === query.get('renew') && endsSoon(token))
    const renew = (name?: string): void => go(`tokens${queryText({ q, cursor, renew: name })}`, { replace: true })
    return (
        <>
            <div class="head">
                <h1 tabIndex={-1}>Tokens</h1>
                <button
                    type="button"
                    onClick={() => {
                        setMaking(true)
                    }}
                >
                    New token…
                </button>
            </div>
            <div class="filters" role="search">
                <FilterField name="q" label="Find tokens" placeholder="Name, topic or role" />
            </div>
            <Loaded of={tokens} keep>
                {(page) =>
                    page.data.length === 0 && (q !== null || cursor !== null) ? (
                        <p class="empty">{cursor === null ? 'No token matches.' : 'There are no more tokens.'}</p>
                    ) : page.data.length === 0 ? (
                        <p class="empty">
                            There are no tokens yet.{' '}
                            {session.value?.needed === true
                                ? ''
                                : 'Anyone who can reach a node has full access. Once you create a token, every request needs one. The first token must have the role admin. '}
                        </p>
                    ) : (
                        <table class="stack" aria-label="Tokens">
                            <thead>
                                <tr>
                                    <th scope="col" class="most">
                                        Name
                                    </th>
                                    <th scope="col">Role</th>
                                    <th scope="col">Topics</th>
                                    <th scope="col" class="number">
                                        Created
                                    </th>
                                    <th scope="col" class="number">
                                        Expires
                                    </th>
                                    <th scope="col">
                                        <span class="hidden">Actions</span>
                                    </th>
                                </tr>
                            </thead>
                            <tbody>
                                {page.data.map((token) => (
                                    <tr key={token.name}>
                                        <td class="wide">
                                            <b>
                                                <bdi>{token.name}</bdi>
                                            </b>
                                            {token.overlap_ends_at == null ? null : (
                                                <small class="soft">
                                                    {' '}
                                                    The old secret is valid until <Time at={token.overlap_ends_at} />
                                                </small>
                                            )}
                                        </td>
                                        <td data-name="Role">
                                            {token.role}
                                            {token.may_cancel === true ? ', may cancel' : ''}
                                        </td>
                                        <td data-name="Topics">
                                            <bdi>{token.topics?.join(', ') ?? 'all'}</bdi>
                                        </td>
                                        <td class="number" data-name="Created">
                                            <Time at={token.created_at} />
                                        </td>
                                        <td class="number" data-name="Expires">
                                            {hasExpired(token) ? 'expired ' : ''}
                                            {token.expires_at == null ? 'never' : <Time at={token.expires_at} />}
                                        </td>
                                        <td class="number">
                                            {!endsSoon(token) ? null : (
                                                <button type="button" class="plain" aria-label={`Renew ${token.name}`} onClick={() => renew(token.name)}>
                                                    Renew…
                                                </button>
                                            )}{' '}
                                            <button
                                                type="button"
                                                class="plain"
                                                aria-label={`Rotate ${token.name}`}
                                                onClick={() => {
                                                    setRotating(token)
                                                }}
                                            >
                                                Rotate…
                                            </button>{' '}
                                            <button
                                                type="button"
                                                class="plain"
                                                aria-label={`Revoke ${token.name}`}
                                                onClick={() => {
                                                    setRevoking(token)
                                                }}
                                            >
                                                Revoke…
                                            </button>
                                        </td>
                                    </tr>
                                ))}
                            </tbody>
                        </table>
                    )
                }
            </Loaded>
            <p class="actions">
                {cursor === null ? null : (
                    <button type="button" onClick={() => go(`tokens${queryText({ q })}`)}>
                        From the start
                    </button>
                )}
                {next === null ? null : (
                    <button type="button" onClick={() => go(`tokens${queryText({ q, cursor: next })}`)}>
                        Next {limit}
                    </button>
                )}
            </p>
            <p class="soft">
                Tokens from the node’s token file, <code>--api-tokens-file</code>, are not listed here.
            </p>
            {making ? (
                <New
                    onClose={() => {
                        setMaking(false)
                    }}
                    onMade={() => {
                        setMaking(false)
                        void tokens.refresh()
                    }}
                />
            ) : null}
            {renewing === undefined ? null : (
                <Rotate
                    token={renewing}
                    renews
                    onClose={() => renew()}
                    onDone={() => {
                        renew()
                        void tokens.refresh()
                    }}
                />
            )}
            {rotating === undefined ? null : (
                <Rotate
                    token={rotating}
                    renews={false}
                    onClose={() => {
                        setRotating(undefined)
                    }}
                    onDone={() => {
                        setRotating(undefined)
                        void tokens.refresh()
                    }}
                />
            )}
            {revoking === undefined ? null : (
                <Revoke
                    token={revoking}
                    onClose={() => {
                        setRevoking(undefined)
                    }}
                    onDone={() => {
                        setRevoking(undefined)
                        // The focus returns to the row's button, and is lost with the row.
                        void tokens.refresh().then(() => document.querySelector<HTMLElement>('main h1')?.focus({ preventScroll: true }))
                    }}
                />
            )}
        </>
    )
}
