/* Numbers as people read them. Counts are never rounded. */

const separated = new Intl.NumberFormat('en', { maximumFractionDigits: 0 })

/** Writes a count with separators: 48,211. */
export function count(value: number): string {
    return separated.format(value)
}

/** Writes a count and its noun: "1 message", "48,211 messages". */
export function counted(value: number, one: string, many = `${one}s`): string {
    return `${count(value)} ${value === 1 ? one : many}`
}

/** Writes a rate with two digits below ten: 0.2, 6, 1,268. */
export function rate(value: number): string {
    if (value <= 0) return '0'
    if (value < 0.1) return '< 0.1'
    if (value < 9.95) return String(Number(value.toFixed(1)))
    return separated.format(value)
}

/** Writes a size in bytes with its unit: 804 B, 18.4 GiB, as the node does. */
export function bytes(value: number): string {
    const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB']
    let unit = 0
    while (value >= 1023.5 && unit < units.length - 1) {
        value /= 1024
        unit++
    }
    const digits = unit > 0 && value < 99.95 ? value.toFixed(1) : value.toFixed(0)
    return `${String(Number(digits))} ${units[unit] ?? ''}`
}

/** Reads a whole number, whose thousands may be separated. "1,5" is none. */
export function readCount(text: string): number | undefined {
    return /^(\d+|[1-9]\d{0,2}([\s,_]\d{3})+)$/.test(text) ? Number(text.replace(/\D/g, '')) : undefined
}

/** Reads a size with its unit: "10 MB". */
export function readBytes(text: string): number | undefined {
    const split = /^(\d+(?:\.\d+)?)\s*(?:([kmgtp])(i?))?b?$/i.exec(text.trim())
    // A byte has no fractions, and "1.000" may mean a thousand.
    if (split === null || (split[2] === undefined && text.includes('.'))) return undefined
    const power = ' kmgtp'.indexOf((split[2] ?? ' ').toLowerCase())
    return Math.round(Number(split[1]) * (split[3] === '' ? 1000 : 1024) ** power)
}

/** Writes "up to " if a filter may yet exclude some of the messages that the node has counted. */
export function upTo(of: { unexamined?: number | undefined }, begins = false): string {
    return (of.unexamined ?? 0) === 0 ? '' : begins ? 'Up to ' : 'up to '
}
