/* Reads the node's OpenAPI document: its routes, their fields, and an example of each. */
import { curl } from './command.ts'
import { hasWords } from './sentence.ts'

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
}

interface Parameter {
    $ref?: string
    name?: string
    in?: string
    required?: boolean
    description?: string
    schema?: Schema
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
    requestBody?: { content?: Record<string, { schema?: Schema; example?: unknown; examples?: Record<string, { value: unknown }> }> }
    responses?: Record<string, { description?: string; content?: Record<string, { schema?: Schema }> }>
}

export interface Description {
    tags?: { name: string; description?: string }[]
    paths: Record<string, Record<string, Operation | Parameter[]>>
    components: { schemas: Record<string, Schema>; parameters?: Record<string, Parameter> }
}

export interface Route {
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
export function typeOf(of: Description, schema: Schema): string {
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

export function routesOf(of: Description): Route[] {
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

export function bodyOf(of: Description, route: Route): Schema | undefined {
    const content = route.operation.requestBody?.content?.['application/json']
    return content === undefined ? undefined : schemaOf(of, content.schema)
}

export interface Response {
    status: string
    description: string
    /** The body's members. Those of the object or the list in `data` stand in its place. */
    fields: [string, Schema][]
}

/** Lists the route's responses that are no errors. */
export function responsesOf(of: Description, route: Route): Response[] {
    const fieldsOf = (schema: Schema | undefined, prefix: string): [string, Schema][] =>
        Object.entries(schemaOf(of, schema).properties ?? {}).flatMap(([name, member]): [string, Schema][] => {
            const { items } = schemaOf(of, member)
            const inner = prefix === '' && name === 'data' ? fieldsOf(items ?? member, items === undefined ? 'data.' : 'data[].') : []
            return inner.length > 0 ? inner : [[prefix + name, member]]
        })
    return Object.entries(route.operation.responses ?? {})
        .filter(([status]) => status.startsWith('2'))
        .map(([status, { description = '', content }]) => ({ status, description, fields: fieldsOf(content?.['application/json']?.schema, '') }))
}

/** Finds the routes with these words in their title, and then those that only mention them. */
export function findRoutes(of: Description, routes: Route[], typed: string): { named: Route[]; mentioning: Route[] } {
    const named = routes.filter(({ method, path, operation }) => hasWords(`${method} ${path} ${operation.summary ?? ''}`, typed))
    return { named, mentioning: routes.filter((route) => !named.includes(route) && hasWords(searchedText(of, route), typed)) }
}

/** Writes a command for the route, in which capitals stand for the reader's own ids and names. Only a site can make a link's request. */
export function exampleOf({ method, path, operation, parameters }: Route, base: string, needsToken: boolean): string | undefined {
    const [type = '', content] = Object.entries(operation.requestBody?.content ?? {})[0] ?? []
    if (type === 'application/vnd.postoffice.link') return undefined
    const body = content?.example ?? Object.values(content?.examples ?? {})[0]?.value
    const query = parameters.filter((one) => one.in === 'query' && one.required === true).map(({ name = '' }) => `${name}=${name.toUpperCase()}`)
    const address = path.slice(1).replace(/\{(\w+)\}/g, (_whole, name: string) => name.toUpperCase())
    return curl(`${base}${address}${query.length === 0 ? '' : `?${query.join('&')}`}`, {
        ...(method === (body === undefined ? 'GET' : 'POST') ? {} : { method }),
        ...(type === 'application/json' ? { json: JSON.stringify(body) } : {}),
        more: [
            ...(typeof body === 'string' ? ['-H', `content-type: ${type === '*/*' ? 'text/plain' : type}`, '--data-binary', body] : []),
            ...(operation.responses?.['200']?.content?.['application/octet-stream'] === undefined ? [] : ['--output', 'FILE']),
        ],
        // Of all kinds of inboxes, curl can post only to one that takes a token.
        token: path.startsWith('/in/') || (needsToken && operation['x-role'] !== 'none'),
    })
}

/** Joins all that the page shows of a route. */
function searchedText(of: Description, route: Route): string {
    const { method, path, operation, parameters } = route
    const fields = [...parameters, ...Object.entries(bodyOf(of, route)?.properties ?? {}).map(([name, { description }]) => ({ name, description }))]
    return [method, path, operation.summary, operation.description, ...fields.flatMap(({ name, description }) => [name, description])].join(' ')
}
