/* The API, from the node's own description: each route with its role, its
 * fields and a request that works here. */
import { useState } from 'preact/hooks'
import { Copy } from '../parts/action.tsx'
import { Loaded } from '../parts/loaded.tsx'
import { useResource } from '../state/resource.ts'
import { wholeAddress } from '../state/route.ts'
import { isCustomer, may, session, type Role } from '../state/session.ts'
import { curl } from '../words/command.ts'

interface Schema {
    $ref?: string
    type?: string | string[]
    enum?: unknown[]
    oneOf?: Schema[]
    'x-types'?: string[]
    properties?: Record<string, Schema>
    required?: string[]
    items?: Schema
    description?: string
    default?: unknown
    examples?: unknown[]
}

interface Parameter {
    $ref?: string
    name?: string
    in?: string
    required?: boolean
    description?: string
    schema?: Schema
    example?: unknown
}

interface Operation {
    operationId: string
    summary?: string
    description?: string
    tags?: string[]
    'x-role'?: string
    /** The role that has only this route. */
    'x-own-role'?: string
    'x-subscribe'?: boolean
    parameters?: Parameter[]
    requestBody?: { content?: Record<string, { schema?: Schema; example?: unknown }> }
}

interface Description {
    tags?: { name: string; description?: string }[]
    paths: Record<string, Record<string, Operation | Parameter[]>>
    components: { schemas: Record<string, Schema>; parameters?: Record<string, Parameter> }
}

interface Route {
    method: string
    path: string
    operation: Operation
    parameters: Parameter[]
}

const methods = ['get', 'post', 'patch', 'delete']

function parameterOf(of: Description, parameter: Parameter): Parameter {
    const name = parameter.$ref?.split('/').pop()
    return name === undefined ? parameter : (of.components.parameters?.[name] ?? parameter)
}

function schemaOf(of: Description, schema: Schema | undefined): Schema {
    const name = schema?.$ref?.split('/').pop()
    return name === undefined ? (schema ?? {}) : (of.components.schemas[name] ?? {})
}

/** Names the type of a field in a few words. */
function typeOf(of: Description, schema: Schema): string {
    if (schema.$ref !== undefined) return typeOf(of, schemaOf(of, schema))
    if (schema.oneOf !== undefined) {
        return schema.oneOf.map((one) => typeOf(of, one)).filter((one) => one !== '').join(' or ')
    }
    if (schema.enum !== undefined) {
        return schema.enum
            .filter((one) => one !== '' && one !== null)
            .map(String)
            .join(' | ')
    }
    const types = [schema.type ?? schema['x-types'] ?? 'any'].flat().filter((one) => one !== 'null')
    return types.includes('array') ? `array of ${typeOf(of, schema.items ?? {})}` : types.join(' or ')
}

function routesOf(of: Description): Route[] {
    return Object.entries(of.paths).flatMap(([path, item]) =>
        methods.flatMap((method): Route[] => {
            const operation = item[method]
            if (operation === undefined || Array.isArray(operation)) return []
            const shared = Array.isArray(item.parameters) ? item.parameters : []
            return [
                {
                    method: method.toUpperCase(),
                    path,
                    operation,
                    parameters: [...shared, ...(operation.parameters ?? [])].map((one) =>
                        parameterOf(of, one),
                    ),
                },
            ]
        }),
    )
}

function bodyOf(of: Description, route: Route): Schema | undefined {
    const content = route.operation.requestBody?.content?.['application/json']
    return content === undefined ? undefined : schemaOf(of, content.schema)
}

function exampleOf(of: Description, route: Route): string {
    const content = route.operation.requestBody?.content?.['application/json']
    const body = bodyOf(of, route)
    const needed = Object.fromEntries(
        (body?.required ?? []).map((name) => {
            const schema = schemaOf(of, body?.properties?.[name])
            const value = schema.examples?.[0] ?? schema.enum?.[0] ?? (schema.type === 'integer' ? 1 : name.toUpperCase())
            return [name, value]
        }),
    )
    const json = body === undefined ? undefined : JSON.stringify(content?.example ?? needed)
    const path = route.path.replace(/\{(\w+)\}/g, (_whole, name: string) => name.toUpperCase())
    return curl(wholeAddress(path.slice(1)), {
        ...(route.method === 'GET' || json !== undefined ? {} : { method: route.method }),
        ...(route.method === 'PATCH' ? { method: 'PATCH' } : {}),
        ...(json === undefined ? {} : { json }),
        token: session.value?.needed === true && route.operation['x-role'] !== 'none',
    })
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
                        <td class="below">{field.text}</td>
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
    const [open, setOpen] = useState(false)
    const example = exampleOf(of, route)
    const role = route.operation['x-role'] ?? 'none'
    const otherRole = route.operation['x-subscribe'] === true ? 'subscribe' : route.operation['x-own-role']
    return (
        <details
            class="route"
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
                        {route.operation.description}{' '}
                        <span class="soft">
                            {role === 'none'
                                ? 'Needs no token.'
                                : role === 'any'
                                  ? 'Needs a token of any role but monitor and backup.'
                                  : `Needs the role ${role}${otherRole === undefined ? '' : ` or ${otherRole}`}${mayUse(route) ? '' : ', which you do not have'}.`}
                        </span>
                    </p>
                    <Fields of={of} route={route} />
                    <pre class="said">{example}</pre>
                    <Copy text={example}>Copy</Copy>
                </div>
            )}
        </details>
    )
}

export function Reference() {
    const description = useResource<Description>('openapi.json', {}, { anyNode: true })
    const [filter, setFilter] = useState('')
    return (
        <>
            <div class="head">
                <h1 tabIndex={-1}>API</h1>
                <a href="openapi.json">openapi.json</a>
            </div>
            <p class="lead">
                The web admin uses only this API, so your programs can do everything that it does.
            </p>
            <div class="filters" role="search">
                <input
                    class="field"
                    type="search"
                    aria-label="Filter routes"
                    placeholder="replay, /api/topics, …"
                    value={filter}
                    onInput={(event) => {
                        setFilter(event.currentTarget.value.toLowerCase())
                    }}
                />
            </div>
            <Loaded of={description}>
                {(of) => {
                    const listed = routesOf(of).filter((route) => !isCustomer.value || mayUse(route))
                    const routes = listed.filter((route) =>
                        `${route.method} ${route.path} ${route.operation.summary ?? ''}`
                            .toLowerCase()
                            .includes(filter),
                    )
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
                            {routes.length === 0 ? <p class="empty">No route matches.</p> : null}
                        </>
                    )
                }}
            </Loaded>
        </>
    )
}
