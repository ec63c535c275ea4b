/* The address of a publisher's page may have its name in place of its id. */
import { useEffect } from 'preact/hooks'
import type { PublisherPage } from '../api/schema.ts'
import { Loaded } from '../parts/loaded.tsx'
import { NameLink } from '../parts/name.tsx'
import { useResource } from '../state/resource.ts'
import { go } from '../state/route.ts'
import { term } from '../words/portal.ts'

export function NamedPublisher({ name, rest }: { name: string; rest: string }) {
    const found = useResource<PublisherPage>('api/publishers', { name, limit: 100 })
    const all = found.data.value?.data
    const id = all?.length === 1 ? all[0]?.id : undefined
    useEffect(() => {
        if (id === undefined) return
        found.drop() // The name may move to another publisher.
        go(`publishers/${id}${rest === '' ? '' : `/${rest}`}`, { replace: true })
    }, [id])
    if (id !== undefined) return null
    return (
        <Loaded of={found} title={name}>
            {({ data }) => (
                <>
                    <h1 tabIndex={-1}>
                        {term(data.length === 0 ? 'No publisher has the name' : 'Several publishers have the name')} <bdi>{name}</bdi>
                    </h1>
                    {data.map((one) => (
                        <p key={one.id}>
                            <NameLink publisher={one} />
                        </p>
                    ))}
                    <p>
                        <a href="publishers">{term('All publishers')}</a>
                    </p>
                </>
            )}
        </Loaded>
    )
}
