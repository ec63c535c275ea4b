/* Links to the web admin of other nodes, which still work when this page's own node is down. */
import { gather, queryText } from '../api/request.ts'
import type { Member } from '../api/schema.ts'
import { useCluster } from '../state/overall.ts'
import { here } from '../state/route.ts'

/** Leads to the same page on that node, if it has an address for browsers. */
export function NodeLink(props: { member: Member; children: preact.ComponentChildren }) {
    const { url } = props.member
    if (url === null || !/^https?:\/\//.test(url)) return <>{props.children}</>
    const { path, query } = here.value
    const page = path.split('/').map(encodeURIComponent).join('/')
    return <a href={`${url.replace(/\/$/, '')}/${page}${queryText(gather(query))}`}>{props.children}</a>
}

/** Offers the members that were last seen. */
export function OtherNodes() {
    const cluster = useCluster().data.value
    const others = cluster?.members.filter((member) => member.id !== cluster.node && member.url !== null) ?? []
    return (
        <>
            {others.map((member, index) => (
                <span key={member.id}>
                    {index === 0 ? ' Meanwhile, open ' : ' or '}
                    <NodeLink member={member}>node {member.id}</NodeLink>
                    {index === others.length - 1 ? '.' : ''}
                </span>
            ))}
        </>
    )
}
