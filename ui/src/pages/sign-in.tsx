/* Signing in. Afterwards one is where one was, or wanted to be. */
import { useEffect, useState } from 'preact/hooks'
import { Trouble, useAction } from '../parts/action.tsx'
import { Dialog } from '../parts/dialog.tsx'
import { refreshAll } from '../state/resource.ts'
import { go, here, wholeAddress } from '../state/route.ts'
import { cameByLink, isCustomer, linkHasEnded, portalName, session, showOtherAccount, signIn, usualPortalName } from '../state/session.ts'
import { shellQuote } from '../words/command.ts'

function TokenForm() {
    const [token, setToken] = useState('')
    const { busy, problem, run } = useAction()
    return (
        <form
            class="token"
            onSubmit={(event) => {
                event.preventDefault()
                if (busy) return
                void run(async () => {
                    await signIn(token.trim())
                    if (here.value.path === 'sign-in') go('./')
                    refreshAll()
                })
            }}
        >
            <label htmlFor="token">Token</label>
            <input type="text" name="username" value="postoffice" autocomplete="username" hidden />
            <input
                id="token"
                class="field"
                type="password"
                name="password"
                required
                autofocus
                autocomplete="current-password"
                aria-invalid={problem !== undefined}
                value={token}
                onInput={(event) => {
                    setToken(event.currentTarget.value)
                }}
            />
            <button type="submit" class="main" aria-busy={busy}>
                Sign in
            </button>
            {problem?.status === 401 ? (
                <p class="trouble" role="alert">
                    This token is not valid. It may have expired, have been revoked, or belong to another installation.
                </p>
            ) : (
                <Trouble problem={problem} />
            )}
        </form>
    )
}

const newLink = 'Go back to the page that led you here, and open it again from there.'

export function SignIn() {
    const hasLink = linkHasEnded.value || cameByLink()
    // Nobody knows yet who has come. A vendor that has named its portal expects customers.
    const isPortal = hasLink || portalName() !== usualPortalName
    const name = isPortal ? portalName() : 'Postoffice'
    const cluster = session.value?.cluster_name ?? ''
    useEffect(() => {
        document.title = name
    }, [name])
    if (hasLink) {
        return (
            <div class="door">
                <main>
                    <h1 tabIndex={-1}>{linkHasEnded.value ? 'This link has expired' : 'Your access has ended'}</h1>
                    <p>{newLink}</p>
                    <details>
                        <summary>I have a token</summary>
                        <TokenForm />
                    </details>
                </main>
            </div>
        )
    }
    return (
        <div class="door">
            <main>
                <h1 tabIndex={-1}>
                    <bdi>{name}</bdi> <span class="soft">{isPortal ? '' : cluster}</span>
                </h1>
                <TokenForm />
                <details>
                    <summary>Where do I get a token?</summary>
                    {isPortal ? <p>Ask the provider of this service.</p> : null}
                    <p>
                        {isPortal ? `For operators${cluster === '' ? '' : ` of the cluster ${cluster}`}: an` : 'Ask the operator of this cluster. An'} admin can create
                        a token on the page <b>Tokens</b>, or with this command and an admin token in <code>POSTOFFICE_TOKEN</code>:
                    </p>
                    <pre class="said">postoffice token create --name NAME --role operate --url {shellQuote(wholeAddress('./').slice(0, -1))}</pre>
                    <p>
                        If the nodes have a token file, you need no token for that. Run the command on this node’s machine, with <code>--file FILE</code> in place of{' '}
                        <code>--url</code>. FILE is the node’s <code>--api-tokens-file</code>.
                    </p>
                </details>
            </main>
        </div>
    )
}

/** Stands in for a portal whose browser has signed in as somebody else. */
export function OtherAccount() {
    return (
        <div class="door" role="alert">
            <main>
                <h1 tabIndex={-1}>Another account is open</h1>
                <p>This browser has signed in again in another tab, and can use only one account at a time.</p>
                <p>To use this tab’s account, go back to the page that led you here, and open it again from there.</p>
                <button type="button" onClick={showOtherAccount}>
                    Show the other account here
                </button>
            </main>
        </div>
    )
}

/** Asks for a token over a page that is open. The page is out of sight, and stays
 * as it is: with what was typed. */
export function SignInAgain() {
    if (isCustomer.value) {
        return (
            <Dialog title="Your access has expired" onClose={undefined} alone>
                <p>{newLink}</p>
            </Dialog>
        )
    }
    // Before the first token there was nobody to sign in.
    const name = session.value?.needed === true ? session.value.name : null
    return (
        <Dialog title={name === null ? 'Sign in' : 'Sign in again'} onClose={undefined} alone>
            {name === null ? (
                <p>Each request needs a token now. What you typed is still there.</p>
            ) : (
                <p>
                    Your token has expired or was revoked or rotated, or you signed in a week ago. What you typed is still there
                    if you sign in as <bdi>{name}</bdi>.
                </p>
            )}
            <TokenForm />
        </Dialog>
    )
}
