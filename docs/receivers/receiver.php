<?php
// SECRET=whsec_... php -S 127.0.0.1:8000 receiver.php
$key = base64_decode(substr(getenv('SECRET'), strlen('whsec_'))) ?: throw new Exception('no SECRET');
$body = file_get_contents('php://input');
$message = $_SERVER['HTTP_WEBHOOK_ID'] ?? '';
$sent = $_SERVER['HTTP_WEBHOOK_TIMESTAMP'] ?? '';
$wanted = 'v1,' . base64_encode(hash_hmac('sha256', "$message.$sent.$body", $key, true));
$signatures = explode(' ', $_SERVER['HTTP_WEBHOOK_SIGNATURE'] ?? '');
if (!array_filter($signatures, fn($s) => hash_equals($wanted, $s)) || abs(time() - (int) $sent) > 300) {
    http_response_code(401);
    exit;
}
// Keep this in your database, and write it with your work.
$seen = fn($id) => sys_get_temp_dir() . '/seen-' . hash('sha256', "$id " . ($_SERVER['HTTP_POSTOFFICE_REPLAY'] ?? ''));
// A copy that a link has stored again has another webhook-id, and the same origin id.
$origin = $_SERVER['HTTP_POSTOFFICE_ORIGIN_ID'] ?? $message;
$isCopy = isset($_SERVER['HTTP_POSTOFFICE_MAYBE_DUPLICATE']) && file_exists($seen($origin));
if (!file_exists($seen($message)) && !$isCopy) {
    file_put_contents('php://stdout', "$body\n"); // Your work goes here.
    touch($seen($message));
    touch($seen($origin));
}
http_response_code(204);
