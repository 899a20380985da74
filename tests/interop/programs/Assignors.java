import com.fasterxml.jackson.databind.ObjectMapper;
import java.util.*;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.coordinator.group.api.assignor.*;
import org.apache.kafka.coordinator.group.api.streams.assignor.TopologyDescriber;
import org.apache.kafka.coordinator.group.assignor.*;
import org.apache.kafka.coordinator.group.modern.Assignment;
import org.apache.kafka.coordinator.group.modern.MemberSubscriptionAndAssignmentImpl;
import org.apache.kafka.coordinator.group.streams.assignor.*;

/** Runs Apache Kafka's server-side assignors: one JSON request per input line, one assignment per output line. */
public class Assignors {
    public record Member(
        String process, Set<String> topics, Map<String, Set<Integer>> target, Map<String, Map<Integer, Long>> offsets) {}

    public record Request(String assignor, Map<String, Integer> counts, Map<String, Member> members)
        implements TopologyDescriber, SubscribedTopicDescriber {
        public List<String> subtopologies() { return List.copyOf(counts.keySet()); }
        public int maxNumInputPartitions(String name) { return counts.get(name); }
        public boolean isStateful(String name) { return true; }
        public int numPartitions(Uuid id) { return counts.get(name(id)); }
        public Set<String> racksForPartition(Uuid id, int partition) { return Set.of(); }
    }

    static Uuid id(String name) { return new Uuid(1, Long.parseLong(name)); }

    static String name(Uuid id) { return Long.toString(id.getLeastSignificantBits()); }

    static Map<String, Object> tasks(Request request) {
        var members = new HashMap<String, MemberMetadataAndStateImpl>();
        request.members.forEach((id, member) -> members.put(id, new MemberMetadataAndStateImpl(
            Optional.empty(), Optional.empty(), member.process, Map.of(), member.target, Map.of(), Map.of(),
            member.offsets, Map.of())));
        var result = new HashMap<String, Object>();
        new StickyTaskAssignor().assign(new GroupSpecImpl(members, AssignmentConfigsImpl.DEFAULT), request)
            .members().forEach((id, assignment) -> result.put(id, assignment.activeTasks()));
        return result;
    }

    static Map<String, Object> partitions(PartitionAssignor assignor, Request request) {
        var members = new HashMap<String, MemberSubscriptionAndAssignmentImpl>();
        var owners = new HashMap<Uuid, Map<Integer, String>>();
        request.members.forEach((memberId, member) -> {
            var target = new HashMap<Uuid, Set<Integer>>();
            member.target.forEach((topic, numbers) -> {
                target.put(id(topic), numbers);
                numbers.forEach(number -> owners.computeIfAbsent(id(topic), key -> new HashMap<>()).put(number, memberId));
            });
            var topics = new HashSet<>(member.topics.stream().map(Assignors::id).toList());
            members.put(memberId, new MemberSubscriptionAndAssignmentImpl(
                Optional.empty(), Optional.empty(), topics, new Assignment(target)));
        });
        var type = request.members.values().stream().map(Member::topics).distinct().count() == 1
            ? SubscriptionType.HOMOGENEOUS : SubscriptionType.HETEROGENEOUS;
        var group = new org.apache.kafka.coordinator.group.modern.GroupSpecImpl(members, type, owners);
        var result = new HashMap<String, Object>();
        assignor.assign(group, request).members().forEach((memberId, assignment) -> {
            var target = new HashMap<String, Set<Integer>>();
            assignment.partitions().forEach((topic, numbers) -> target.put(name(topic), numbers));
            result.put(memberId, target);
        });
        return result;
    }

    public static void main(String[] arguments) throws Exception {
        var json = new ObjectMapper();
        for (var lines = new Scanner(System.in); lines.hasNextLine();) {
            var request = json.readValue(lines.nextLine(), Request.class);
            System.out.println(json.writeValueAsString(switch (request.assignor) {
                case "streams" -> tasks(request);
                case "range" -> partitions(new RangeAssignor(), request);
                case "share" -> partitions(new SimpleAssignor(), request);
                default -> partitions(new UniformAssignor(), request);
            }));
        }
    }
}
