/* The API, from the node's own description: each route with its role, its
 * fields and a request that works here. */
import { useEffect, useRef, useState } from 'preact/hooks'
import { Copy } from '../parts/action.tsx'
import { FilterField } from '../parts/filter-field.tsx'
import { Loaded } from '../parts/loaded.tsx'
import { useResource } from '../state/resource.ts'
import { here, wholeAddress } from '../state/route.ts'
import { isCustomer, may, session, type Role } from '../state/session.ts'
import { bodyOf, exampleOf, findRoutes, responsesOf, routesOf, typeOf, type Description, type Route } from '../words/reference.ts'

/** Shows what a description has between backticks as code. */
function Prose({ text = '' }: { text: string | undefined }) {
    return <>{text.split('`').map((part, index) => (index % 2 === 0 ? part : <code key={index}>{part}</code>))}</>
}

function Fields(props: { of: Description; route: Route }) {
    const { of, route } = props
    const body = bodyOf(of, route)
    const fields = [
        ...route.parameters.map((parameter) => ({
            name: parameter.name ?? '',
            where: parameter.in ?? '',
            needed: parameter.required === true,
            type: typeOf(of, parameter.schema ?? {}),
            text: parameter.description ?? '',
        })),
        ...Object.entries(body?.properties ?? {}).map(([name, schema]) => ({
            name,
            where: 'body',
            needed: body?.required?.includes(name) === true,
            type: typeOf(of, schema),
            text: schema.description ?? '',
        })),
    ]
    return <FieldTable fields={fields} />
}

function Responses({ of, route }: { of: Description; route: Route }) {
    return (
        <>
            {responsesOf(of, route).map(({ status, description, fields }) => (
                <div key={status}>
                    <p>
                        <b>Returns {status}.</b> <Prose text={description} />
                    </p>
                    <FieldTable fields={fields.map(([name, schema]) => ({ name, where: 'response', needed: false, type: typeOf(of, schema), text: schema.description ?? '' }))} />
                </div>
            ))}
        </>
    )
}

function FieldTable({ fields }: { fields: { name: string; where: string; needed: boolean; type: string; text: string }[] }) {
    if (fields.length === 0) return null
    return (
        <table class="stack">
            <thead>
                <tr>
                    <th scope="col">Name</th>
                    <th scope="col">In</th>
                    <th scope="col">Type</th>
                    <th scope="col" class="most">
                        Meaning
                    </th>
                </tr>
            </thead>
            <tbody>
                {fields.map((field) => (
                    <tr key={`${field.where} ${field.name}`}>
                        <td class="wide">
                            <code>{field.name}</code>
                            {field.needed ? ' (required)' : ''}
                        </td>
                        <td>{field.where}</td>
                        <td class="type">{field.type}</td>
                        <td class="below">
                            <Prose text={field.text} />
                        </td>
                    </tr>
                ))}
            </tbody>
        </table>
    )
}

function mayUse({ operation }: Route): boolean {
    const role = operation['x-role'] ?? 'none'
    if (role === 'none' || operation['x-own-role'] === session.value?.role) return true
    if (role === 'any') return may('pull')
    return isCustomer.value ? operation['x-subscribe'] === true : may(role as Role)
}

function One(props: { of: Description; route: Route }) {
    const { of, route } = props
    const id = route.operation.operationId
    const isLinked = here.value.query.get('route') === id
    const [open, setOpen] = useState(isLinked)
    const element = useRef<HTMLDetailsElement>(null)
    useEffect(() => {
        if (isLinked) element.current?.scrollIntoView()
    }, [isLinked])
    const example = exampleOf(route, wholeAddress('./'), session.value?.needed === true)
    const role = route.operation['x-role'] ?? 'none'
    const otherRole = route.operation['x-subscribe'] === true ? 'subscribe' : route.operation['x-own-role']
    return (
        <details
            class="route"
            ref={element}
            open={open}
            onToggle={(event) => {
                setOpen(event.currentTarget.open)
            }}
        >
            <summary>
                <code>
                    <b>{route.method}</b> {route.path}
                </code>{' '}
                <span>{route.operation.summary}</span>
            </summary>
            {!open ? null : (
                <div>
                    <p>
                        <Prose text={route.operation.description} />{' '}
                        <span class="soft">
                            {role === 'none'
                                ? 'Needs no token.'
                                : role === 'any'
                                  ? 'Needs a token of any role but monitor and backup.'
                                  : `Needs the role ${role}${otherRole === undefined ? '' : ` or ${otherRole}`}${mayUse(route) ? '' : ', which you do not have'}.`}
                        </span>{' '}
                        <a href={`reference?route=${id}`}>Link to this route</a>
                    </p>
                    <Fields of={of} route={route} />
                    {example === undefined ? null : (
                        <>
                            <pre class="said">{example}</pre>
                            <Copy text={example}>Copy</Copy>
                        </>
                    )}
                    <Responses of={of} route={route} />
                </div>
            )}
        </details>
    )
}

export function Reference({ isOwnOnly = false }: { isOwnOnly?: boolean }) {
    const description = useResource<Description>('openapi.json', {}, { anyNode: true, poll: false })
    const filter = here.value.query.get('q') ?? ''
    return (
        <>
            <div class="head">
                <h1 tabIndex={-1}>API</h1>
                <a href="openapi.json">openapi.json</a>
            </div>
            <p class="lead">
                {isOwnOnly
                    ? `The role ${session.value?.role ?? ''} is for programs, which may use these routes.`
                    : 'The web admin uses only this API, so your programs can do everything that it does.'}{' '}
                In the examples, replace words in capitals, such as ID, by your own values.
            </p>
            <div class="filters" role="search">
                <FilterField name="q" label="Filter routes" placeholder="replay, /api/topics, …" />
            </div>
            <Loaded of={description}>
                {(of) => {
                    const listed = routesOf(of).filter((route) => !(isCustomer.value || isOwnOnly) || mayUse(route))
                    const { named: routes, mentioning } = findRoutes(of, listed, filter)
                    const tags = [...new Set(routes.map((route) => route.operation.tags?.[0] ?? ''))]
                    return (
                        <>
                            {tags.map((tag) => (
                                <section key={tag} aria-labelledby={`tag-${tag}`}>
                                    <div class="head">
                                        <h2 id={`tag-${tag}`}>
                                            {tag.replace(/^./, (letter) => letter.toUpperCase())}
                                        </h2>
                                    </div>
                                    {routes
                                        .filter((route) => (route.operation.tags?.[0] ?? '') === tag)
                                        .map((route) => (
                                            <One
                                                key={route.operation.operationId}
                                                of={of}
                                                route={route}
                                            />
                                        ))}
                                </section>
                            ))}
                            {mentioning.length === 0 ? null : (
                                <section aria-labelledby="mentioning">
                                    <div class="head">
                                        <h2 id="mentioning">Mentioned in</h2>
                                    </div>
                                    {mentioning.map((route) => (
                                        <One key={route.operation.operationId} of={of} route={route} />
                                    ))}
                                </section>
                            )}
                            {routes.length + mentioning.length === 0 ? <p class="empty">No route matches.</p> : null}
                        </>
                    )
                }}
            </Loaded>
        </>
    )
}
