/* All settings of a publisher, and what can be done with it as a whole. */
import { useState } from 'preact/hooks'
import { Delete } from '../actions/delete.tsx'
import { ask } from '../api/request.ts'
import type { Publisher } from '../api/schema.ts'
import { ActionDialog } from '../parts/action-dialog.tsx'
import { ActionButton } from '../parts/action.tsx'
import { textsOf } from '../parts/form.tsx'
import { SecretOnce } from '../parts/secret.tsx'
import { Time } from '../parts/time.tsx'
import { useCluster } from '../state/overall.ts'
import { refreshAll } from '../state/resource.ts'
import { mayManage, term } from '../state/session.ts'
import { losses, undelivered } from '../words/losses.ts'
import { route } from '../words/target.ts'
import { optionsOfType } from './options-by-type.ts'
import { publisherOptions } from './options.ts'

const typedBeyond = 100
/** From this feature level on, the node can refuse a deletion if a message has come meanwhile. */
const settledLevel = 4

export function Settings(props: { publisher: Publisher }) {
    const { publisher } = props
    const [secret, setSecret] = useState<string | undefined>()
    const [deleting, setDeleting] = useState(false)
    const [rotating, setRotating] = useState(false)
    const level = useCluster().data.value?.level ?? 0
    const lost = undelivered(publisher)
    const rotate = async (): Promise<void> => {
        const rotated = await ask<Publisher>(`api/publishers/${publisher.id}/rotate-secret`, {
            method: 'POST',
            body: {},
        })
        setRotating(false)
        setSecret(rotated.secret ?? '')
    }
    const texts = textsOf(publisherOptions, publisher)
    const hidden = (name: string): boolean =>
        (publisher as unknown as Record<string, unknown>)[name] === '***'
    return (
        <section aria-label="Settings">
            <dl class="facts wide-facts">
                {optionsOfType(publisherOptions, publisher.type)
                    .filter((option) => option.name !== 'from_now' && option.shown?.(texts) !== false)
                    .map((option) => {
                        const text = texts[option.name] ?? ''
                        const choice = option.choices?.find(([value]) => value === text)
                        // No limit is not a limit of none.
                        const unset = option.kind === 'number' ? (option.usual ?? 'none') : 'none'
                        return (
                            <>
                                <dt>{option.label}</dt>
                                <dd class={text === '' ? 'soft' : undefined}>
                                    {hidden(option.name) ? (
                                        'set, not shown'
                                    ) : option.kind === 'json' || option.kind === 'code' || option.kind === 'pairs' ? (
                                        <code>{text === '' ? 'none' : text}</code>
                                    ) : (
                                        <bdi>{choice?.[1] ?? (text === '' ? unset : text)}</bdi>
                                    )}
                                </dd>
                            </>
                        )
                    })}
                {publisher.type !== 'http' ? null : (
                    <>
                        <dt>Signing secret</dt>
                        <dd>{publisher.secret === null ? <span class="soft">none</span> : 'set, not shown'}</dd>
                    </>
                )}
                <dt>Created</dt>
                <dd>
                    <Time at={publisher.created_at} />
                </dd>
            </dl>
            {!mayManage(publisher) ? null : (
                <div class="actions">
                    <a class="button" href={`publishers/${publisher.id}/edit`}>
                        Edit
                    </a>
                    {publisher.type !== 'http' ? null : publisher.secret === null ? (
                        <ActionButton action={rotate}>Sign requests</ActionButton>
                    ) : (
                        <button type="button" onClick={() => setRotating(true)}>
                            Rotate secret…
                        </button>
                    )}
                    <button
                        type="button"
                        class="grave"
                        onClick={() => {
                            setDeleting(true)
                        }}
                    >
                        Delete…
                    </button>
                </div>
            )}
            {!rotating ? null : (
                <ActionDialog
                    title="Rotate the signing secret?"
                    button="Rotate"
                    grave
                    action={rotate}
                    onClose={() => setRotating(false)}
                >
                    <p>
                        Requests are also signed with the old secret for one more day. After that the receiver refuses all
                        requests, unless you have given it the new one.
                    </p>
                </ActionDialog>
            )}
            {secret === undefined ? null : (
                <SecretOnce
                    title="The new signing secret"
                    secret={secret}
                    onClose={() => {
                        setSecret(undefined)
                        refreshAll('api/publishers')
                    }}
                >
                    Give this secret to the receiver now: it is not shown again.
                    {publisher.secret === null
                        ? ''
                        : ' For a day, requests are signed with the old one, too.'}
                </SecretOnce>
            )}
            {!deleting ? null : (
                <Delete
                    title={`Delete ${term('the publisher')} ${route(publisher)}?`}
                    loses={term(
                        lost === 0
                            ? 'The publisher has no waiting messages and no dead letters. Its delivery history is deleted, but the messages stay in the topic.'
                            : `${losses(publisher)} ${lost === 1 ? 'message' : 'messages'} will not be delivered to this target, and can’t be sent again.`,
                    )}
                    word={lost > typedBeyond ? publisher.topic : undefined}
                    query={lost === 0 && level >= settledLevel ? { if_settled: 'true' } : {}}
                    path={`api/publishers/${publisher.id}`}
                    back="publishers"
                    onClose={() => {
                        setDeleting(false)
                    }}
                />
            )}
        </section>
    )
}
