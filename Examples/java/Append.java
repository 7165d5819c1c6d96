import com.google.protobuf.ByteString;
import io.grpc.Deadline;
import io.grpc.ManagedChannel;
import io.grpc.ManagedChannelBuilder;
import io.grpc.Status.Code;
import io.grpc.StatusRuntimeException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import swiftwater.v1.AppendRequest;
import swiftwater.v1.ClusterGrpc;
import swiftwater.v1.KVGrpc;
import swiftwater.v1.OpenSessionRequest;
import swiftwater.v1.RequestId;

/** Appends 200 items exactly once, with generated gRPC stubs. Usage: java Append HOST:PORT,... */
public class Append {
  static final Set<Code> RETRIED = Set.of(Code.UNAVAILABLE, Code.UNKNOWN, Code.DEADLINE_EXCEEDED);
  static final List<ManagedChannel> members = new ArrayList<>();
  static int current = 0;

  /** Tries the members in turn for 30 seconds. That is safe for reads, and for writes with a RequestId. */
  static <Response> Response call(BiFunction<ManagedChannel, Deadline, Response> attempt) throws InterruptedException {
    for (Deadline end = Deadline.after(30, TimeUnit.SECONDS); ; Thread.sleep(50)) {
      try {
        // The deadline is what gets us away from a frozen member.
        return attempt.apply(members.get(current), Deadline.after(2, TimeUnit.SECONDS));
      } catch (StatusRuntimeException error) {
        if (!RETRIED.contains(error.getStatus().getCode()) || end.isExpired()) throw error;
        current = (current + 1) % members.size();
      }
    }
  }

  public static void main(String[] arguments) throws InterruptedException {
    for (String address : arguments[0].split(",")) members.add(ManagedChannelBuilder.forTarget(address).usePlaintext().build());
    long session = call((member, deadline) ->
        ClusterGrpc.newBlockingStub(member).withDeadline(deadline).openSession(OpenSessionRequest.getDefaultInstance())).getSessionId();
    for (int number = 1; number <= 200; number++) {
      AppendRequest request = AppendRequest.newBuilder()
          .setKey(ByteString.copyFromUtf8("example/java"))
          .setItem(String.valueOf(number))
          // A retry repeats the sequence, so the cluster applies the write once.
          .setRequestId(RequestId.newBuilder().setSessionId(session).setSequence(number).setLowestAwaited(number))
          .build();
      call((member, deadline) -> KVGrpc.newBlockingStub(member).withDeadline(deadline).append(request));
      if (number % 50 == 0) System.out.println("appended " + number);
    }
    members.forEach(ManagedChannel::shutdownNow);
  }
}
