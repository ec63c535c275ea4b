/* A filter on the attribute `type` as a list of event types, where a final * stands for any rest. */

export function filterOfTypes(text: string): unknown {
    const types = text.split(/\s*[\n,]\s*/).filter((one) => one !== '')
    const wrong = types.find((one) => one.slice(0, -1).includes('*'))
    if (wrong !== undefined) throw new Error(`“${wrong}” may have a * only at its end.`)
    if (types.length === 0 || types.includes('*')) return null
    return { attributes: { type: types.map((one) => (one.endsWith('*') ? { prefix: one.slice(0, -1) } : one)) } }
}

/** Returns the list, or the filter's JSON if no list means the same. */
export function typesOfFilter(json: string): string {
    const filter = JSON.parse(json) as { attributes?: { type?: unknown } }
    const text = [filter.attributes?.type]
        .flat()
        .map((one) => (typeof one === 'string' ? one : `${(one as { prefix?: string } | undefined)?.prefix ?? ''}*`))
        .join('\n')
    const isList =
        !/\*./.test(text) && !text.startsWith('{') && JSON.stringify(filterOfTypes(text)) === JSON.stringify(filter)
    return isList ? text : json
}
